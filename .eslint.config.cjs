// ESLint's rules for the console, the npm package and the tests' clients. tests/lint/check_linters runs it.
const { configs } = require('@eslint/js');
const globals = require('globals');

module.exports = [
  configs.recommended,
  {
    rules: {
      curly: ['error', 'multi-line'],
      eqeqeq: ['error', 'always', { null: 'ignore' }],
      'max-len': ['error', { code: 120, ignoreRegExpLiterals: true }], // Prettier leaves long strings and comments.
      'no-control-regex': 'off', // The console looks for control characters in order to show them.
      'no-unused-vars': ['error', { argsIgnorePattern: '^_', ignoreRestSiblings: true }],
      'no-var': 'error',
      'one-var': ['error', 'never'],
      'prefer-const': ['error', { destructuring: 'all' }],
    },
  },
  { ignores: ['lib/**'], languageOptions: { sourceType: 'commonjs', globals: globals.node } },
  { files: ['**/*.mjs'], languageOptions: { sourceType: 'module' } },
  {
    files: ['lib/**/*.js'],
    languageOptions: { ecmaVersion: 2022, globals: globals.browser },
    rules: {
      'id-length': ['error', { properties: 'never', exceptions: ['_', 'a', 'b', 'i', 'x'] }],
      // With these names a forgotten import would silently reach a property of the window.
      'no-restricted-globals': ['error', 'close', 'event', 'length', 'name', 'open', 'origin', 'status', 'stop', 'top'],
      // The content of a message must never become markup.
      'no-restricted-syntax': [
        'error',
        'AssignmentExpression[left.property.name=/^(inner|outer)HTML$/]',
        'CallExpression[callee.property.name="insertAdjacentHTML"]',
      ],
    },
  },
];
