// numbers.js: numbers and plurals inside texts.
export const locale = 'en-GB';
export const figure = n => n.toLocaleString(locale);
export const count = (n, one, many = `${one}s`) => `${figure(n)} ${n === 1 ? one : many}`;
