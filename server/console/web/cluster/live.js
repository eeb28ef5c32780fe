// live.js: keeps a part of the cluster page up to date.
import { fill, h, sleep } from '../ui.js';
import { words } from '../words.js';

function patch(node, wanted) {
  if (node.isEqualNode(wanted)) return;
  if (node.cloneNode().isEqualNode(wanted.cloneNode())) update(node, ...wanted.childNodes);
  else node.replaceWith(wanted);
}

// Like fill, but replaces only the nodes that differ, so that the focus and a selection keep their place.
// A node that stays also keeps its event handlers.
export function update(element, ...content) {
  const children = [...h('div', content).childNodes];
  if (children.length !== element.childNodes.length) fill(element, children);
  else children.forEach((child, i) => patch(element.childNodes[i], child));
}

export async function poll(signal, pauseMs, read) {
  for (; !signal.aborted; await sleep(pauseMs)) if (!document.hidden) await read();
}

export const loading = () => h('p.muted', { 'aria-busy': 'true' }, words.loading);

// Names the hosts that are missing from an answer about the whole cluster.
export function missingHosts(hosts) {
  return Object.entries(words.cluster.missingStates).map(([state, reason]) => {
    const names = hosts.filter(host => host.state === state).map(({ host }) => host);
    return names.length > 0 && h('small', words.cluster.missing(names, reason));
  });
}
