// xml.js: S3's settings documents as trees. A tree is [name, text] or [name, trees].
import { leaf, tag } from '../api.js';

export const treeOf = node => [node.tagName, node.children.length ? [...node.children].map(treeOf) : node.textContent];
export const xmlOf = ([name, content]) => Array.isArray(content) ? tag(name, content.map(xmlOf)) : leaf(name, content);

// These return a list of one tree, or an empty list if there is no content.
export const optional = (name, value) => value ? [[name, value]] : [];
export const group = (name, ...lists) => lists.flat().length ? [[name, lists.flat()]] : [];

// Filter and And only wrap a rule's conditions, and a document may lack them.
function valuesOf([name, content], above = '') {
  const path = ['Filter', 'And'].includes(name) ? above : `${above}/${name}`;
  if (Array.isArray(content)) return content.flatMap(child => valuesOf(child, path));
  return content || !['Filter', 'Prefix'].includes(name) ? [`${path}=${content}`] : [];
}

export const sameValues = (a, b) => JSON.stringify(valuesOf(a).sort()) === JSON.stringify(valuesOf(b).sort());

// Puts each element on a line of its own. The text of an element stays exactly as it is.
export function indentXml(xml) {
  let depth = 0;
  return (xml.replace(/<\?.*?\?>/, '').match(/<\w+>[^<]*<\/\w+>|<[^>]*>|[^<\s][^<]*/g) ?? []).map(piece => {
    if (piece.startsWith('</')) depth = Math.max(depth - 1, 0);
    const line = '  '.repeat(depth) + piece;
    if (/^<\w[^<]*[^/]>$/.test(piece)) depth++;
    return line;
  }).join('\n');
}
