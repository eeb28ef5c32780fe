// format.js: numbers, times and keys as people read them.
//
// A key may hold bytes that are not UTF-8. All other modules therefore keep keys percent-encoded, with bare slashes,
// and decode them only to show them.
import { words } from './words.js';

const dates = new Intl.DateTimeFormat(words.locale, { dateStyle: 'medium', timeStyle: 'short' });
const moments = new Intl.DateTimeFormat(words.locale, { dateStyle: 'medium', timeStyle: 'medium' });
const days = new Intl.DateTimeFormat(words.locale, { dateStyle: 'medium' });
const utf8 = new TextDecoder('utf-8', { ignoreBOM: true });
const hex = character => character.charCodeAt(0).toString(16).toUpperCase();

export const date = when => dates.format(new Date(when));
export const moment = when => moments.format(new Date(when));
export const day = when => days.format(new Date(when));
export const number = n => n.toLocaleString(words.locale, { maximumFractionDigits: n < 100 ? 1 : 0 });

// The server words its findings for the middle of a line.
export const sentence = text => text.replace(/^./, c => c.toUpperCase()).replace(/[^.?]$/, '$&.');

export function parseJson(text) {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw new Error(words.notJson(error.message), { cause: error });
  }
}

export function bytes(count) {
  const power = Math.min(Math.floor(Math.log2(Math.max(count, 1)) / 10), words.byteUnits.length - 1);
  return `${number(count / 1024 ** power)} ${words.byteUnits[power]}`;
}

export function duration(seconds, round = Math.ceil) {
  const units = [['day', 86400], ['hour', 3600], ['minute', 60]];
  const [unit, size] = units.find(([, length]) => seconds >= 2 * length) ?? ['second', 1];
  return round(seconds / size).toLocaleString(words.locale, { style: 'unit', unit, unitDisplay: 'long' });
}

export const encode = text => encodeURIComponent(text).replace(/[!'()*]/g, c => `%${hex(c)}`).replaceAll('%2F', '/');
export const decode = key => key.replace(/(%[0-9a-f]{2})+/gi,
  run => utf8.decode(Uint8Array.from(run.slice(1).split('%'), digits => parseInt(digits, 16))));

// Returns one character for each byte, so that keys compare as they do in a list.
export const rawOf = key => key.replace(/%([0-9a-f]{2})/gi, (_, digits) => String.fromCharCode(parseInt(digits, 16)));

// Returns a key in the one encoding that lists use, whichever of its bytes were escaped.
export const canonical = key => rawOf(key).replace(/[^\w.~/-]/g, c => `%${hex(c).padStart(2, '0')}`);

// Control characters and marks that reverse the text become visible, so that one name cannot pass for another.
export const shown = key => decode(key)
  .replace(/[\p{Cc}\u202a-\u202e\u2066-\u2069]/gu, c => `<U+${hex(c).padStart(4, '0')}>`);

export const folderOf = key => key.slice(0, key.lastIndexOf('/') + 1);
export const nameOf = key => key.slice(folderOf(key).length) || key;

// Metadata travels in headers, so other text than ASCII takes the form of RFC 2047.
export function toHeader(text) {
  if (/^[ -~]*$/.test(text)) return text;
  return `=?UTF-8?B?${btoa(String.fromCharCode(...new TextEncoder().encode(text)))}?=`;
}

export function fromHeader(value) {
  const raw = value.replace(/=\?utf-8\?b\?((?:[a-z0-9+/]{4})*[a-z0-9+/]{2,4})=*\?=/gi, (_, digits) => atob(digits));
  return utf8.decode(Uint8Array.from(raw, c => c.charCodeAt(0)));
}
