// dialects.js: shows and chooses the dialect of a user or policy, and shows a policy's warnings.
import { badge, dialog, field, h, refresh, select } from '../ui.js';
import { words } from '../words.js';

const say = words.dialects;

export const dialectBadge = ({ dialect }) => dialect === 'minio' && badge(say.minio);
export const warningsOf = ({ warnings = [] }) => warnings.map(text => h('p.caution.warn', text));

// A refresh closes all dialogs, so it comes first.
export function refreshAndWarn(...answers) {
  const warnings = answers.flatMap(warningsOf);
  refresh();
  if (warnings.length) dialog(say.savedWithWarnings, warnings);
}

// Returns the field, and a function that reads the choice if it was changed. Without `current` the server decides.
export function dialectField(current = '') {
  const choice = select({ ...!current && { '': say.byServer }, ...say.names }, current);
  return [field(say.title, choice, say.hint), () => choice.value === current ? undefined : choice.value];
}
