// selection.js: what a person can do with the ticked entries of a folder, or with the folder if none is ticked.
import { zipUrl } from '../api.js';
import { askTransfer } from './copy.js';
import { decode, nameOf } from '../format.js';
import { askRemove } from './remove.js';
import { askRestore } from './restore.js';
import { button, dialog, fault, h } from '../ui.js';
import { words } from '../words.js';

const say = words.objects;
let downloads = 0;

function refusalIn(frame) {
  try {
    return JSON.parse(frame.contentDocument.querySelector('pre').textContent).error;
  } catch {
    return words.statuses[0];
  }
}

// The answer to a form goes straight to the browser's downloads. It reaches the frame only if it is a refusal.
function downloadZip(entries, bucket, prefix) {
  const named = entries.length === 1 && entries[0].folder ? entries[0].key : prefix;
  const target = `download-${++downloads}`;
  const frame = document.body.appendChild(h('iframe', { name: target, hidden: true }));
  const values = [['prefix', prefix],
    ...entries.map(({ key, folder }) => [folder ? 'folder' : 'file', key.slice(prefix.length)])];
  const action = zipUrl(bucket, decode(nameOf(named.slice(0, -1))) || bucket);
  const form = document.body.appendChild(h('form', { method: 'post', action, target, hidden: true },
    values.map(([name, value]) => h('input', { type: 'hidden', name, value }))));
  frame.addEventListener('load', () => {
    if (frame.contentDocument?.URL === 'about:blank') return;
    dialog(words.failed, fault({ message: refusalIn(frame) }));
    frame.remove();
  });
  form.submit();
  form.remove();
}

// `changed` runs after each action that may have changed the list. While a search hides a part of the folder, only
// ticked entries have actions.
export function selectionButtons(ticked, { bucket, prefix, versions, rights, searches }, changed) {
  if (searches && !ticked.length) return [];
  const deletes = (versions ? rights.may_delete_version : rights.may_delete) !== false;
  const count = ticked.length;
  const entries = count ? ticked : [{ bucket, key: prefix, folder: true }];
  const transfer = kind => button(words.transfer[kind], () => askTransfer(kind, entries, prefix, changed));
  return [
    versions
      ? (deletes || rights.may_write !== false) && button(count ? say.restore(count) : say.restoreFolder,
        () => askRestore(entries, changed))
      : button(count ? say.zip : say.zipFolder, () => downloadZip(entries, bucket, prefix)),
    !versions && count > 0 && [transfer('copy'), deletes && transfer('move')],
    !versions && count === 1 && deletes && rights.may_write !== false && transfer('rename'),
    count > 0 && deletes && button(say.remove(count), () => askRemove(entries, versions, changed), { class: 'danger' }),
  ];
}
