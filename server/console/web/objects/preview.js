// preview.js: shows an object if its type is safe. HTML and SVG are shown as their source text.
import { s3, urlOf } from '../api.js';
import { bytes, nameOf, shown } from '../format.js';
import { empty, h, later } from '../ui.js';
import { words } from '../words.js';

const TEXT_BYTES_MAX = 128 << 10;
const TEXT_TYPES = /^text\/|[/+](json|xml|yaml|javascript|x-sh)\b/;
const TEXT_ENDINGS = /\.(txt|md|log|csv|json|xml|ya?ml|toml|ini|conf|html?|svg|css|js|py|sh|c|h)$/i;
const ALIASES = new Map([['jpg', 'jpeg'], ['m4v', 'mp4'], ['mov', 'mp4']]);
// The table in ../relay.c has the same names.
const PICTURES = ['png', 'jpeg', 'gif', 'webp', 'avif'];
const VIDEOS = ['mp4', 'webm'];
const say = words.preview;

export function endingOf(key) {
  const ending = key.match(/\.(\w+)$/)?.[1].toLowerCase();
  return ALIASES.get(ending) ?? ending;
}

export const isPicture = key => PICTURES.includes(endingOf(key));

async function textOf(place, size) {
  const options = { headers: { Range: `bytes=0-${TEXT_BYTES_MAX - 1}` }, type: 'text/plain' };
  const { responseText } = await s3('GET', place, {}, options);
  return [h('pre', { tabindex: 0 }, responseText), size > TEXT_BYTES_MAX && h('small', say.cut(bytes(TEXT_BYTES_MAX)))];
}

export function preview(place, headers) {
  const type = headers['content-type'] ?? '';
  const size = Number(headers['content-length']);
  const name = shown(nameOf(place.key));
  const none = empty('file', say.none, size ? say.noneHint : say.empty);
  const onerror = ({ target }) => target.replaceWith(none);
  if (!size || headers['content-encoding']) return none;
  for (const kind of [type.split(/[/;]/)[1], endingOf(place.key)]) {
    const src = urlOf(place, kind);
    if (PICTURES.includes(kind)) return h('img', { src, alt: name, onerror });
    if (VIDEOS.includes(kind)) return h('video', { src, controls: true, 'aria-label': name, onerror });
    if (kind === 'pdf') return navigator.pdfViewerEnabled ? h('iframe', { src, title: name }) : none;
  }
  return TEXT_TYPES.test(type) || TEXT_ENDINGS.test(place.key) ? later(() => textOf(place, size)) : none;
}
