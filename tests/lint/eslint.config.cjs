// eslint.config.cjs: ESLint's recommended rules. lint.py installs the modules, and names their directory in NODE_PATH.
const globals = require("globals");

module.exports = [
  require("@eslint/js").configs.recommended,
  {languageOptions: {globals: globals.browser}, rules: {"no-control-regex": "off"}}, // Keys may have any character.
  // The console's tests send functions into the browser, so they have its names too, and two that they add there.
  {files: ["tests/**"], languageOptions: {globals: {...globals.node, axe: "readonly", readOn: "readonly"}}},
];
