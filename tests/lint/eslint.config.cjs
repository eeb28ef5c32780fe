// eslint.config.cjs: ESLint's recommended rules. lint.py installs the modules, and names their directory in NODE_PATH.
const globals = require("globals");

module.exports = [
  require("@eslint/js").configs.recommended,
  // The console's tests send functions into the browser, so they have its names too.
  {languageOptions: {globals: globals.browser}},
  {files: ["tests/**"], languageOptions: {globals: globals.node}},
];
