// CommonJS, because `import` would not find the packages that scripts/lint names in NODE_PATH.
const js = require("@eslint/js");
const globals = require("globals");

module.exports = [
  // The second pattern matches scripts without an extension.
  { files: ["**/*.{js,mjs,cjs}", "**/!(*.*)"], ...js.configs.recommended },
  // Browser tests have code for both environments in one file.
  { languageOptions: { globals: { ...globals.node, ...globals.browser } } },
];
