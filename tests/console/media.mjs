// media.mjs: has the browser paint the photographs and film the video that the scenes upload.

export async function photograph(page, seed) {
  const url = await page.evaluate(n => {
    const canvas = Object.assign(document.createElement('canvas'), { width: 1200, height: 800 });
    const pen = canvas.getContext('2d');
    pen.fillStyle = pen.createLinearGradient(0, 0, 0, 500);
    pen.fillStyle.addColorStop(0, `hsl(${205 + n * 5} 55% 62%)`);
    pen.fillStyle.addColorStop(1, 'hsl(28 95% 80%)');
    pen.fillRect(0, 0, 1200, 800);
    pen.fillStyle = '#fff6dc';
    pen.arc(850 - n * 60, 290, 70, 0, 7);
    pen.fill();
    for (let ridge = 0; ridge < 5; ridge++) {
      const height = x => [1, 2.3, 5.1, 11].reduce((y, f) => y + Math.sin(x * f / 170 + ridge * 2.4 + n) * 45 / f, 0);
      pen.fillStyle = `hsl(${235 - ridge * 12} 28% ${68 - ridge * 13}%)`;
      pen.beginPath();
      pen.moveTo(0, 800);
      for (let x = 0; x <= 1200; x += 10) pen.lineTo(x, 390 + ridge * 80 + height(x));
      pen.lineTo(1200, 800);
      pen.fill();
    }
    return canvas.toDataURL('image/jpeg', 1);
  }, seed);
  return Buffer.from(url.split(',')[1], 'base64');
}

export async function video(page) {
  return Buffer.from(await page.evaluate(async () => {
    const canvas = document.createElement('canvas');
    const pen = canvas.getContext('2d');
    const recorder = new MediaRecorder(canvas.captureStream(), { mimeType: 'video/webm' });
    const pieces = [];
    recorder.ondataavailable = ({ data }) => pieces.push(data);
    recorder.start(50);
    for (let frame = 0; frame < 600 && new Blob(pieces).size < 2000; frame++) {
      pen.fillText(frame, frame * 17 % 300, frame * 11 % 150);
      await new Promise(resolve => setTimeout(resolve, 40));
    }
    await new Promise(onstop => Object.assign(recorder, { onstop }).stop());
    return [...new Uint8Array(await new Blob(pieces).arrayBuffer())];
  }));
}
