// Refuses wrong arguments. JavaScript would ignore them, and a test could then pass without doing what it says.
'use strict';

/**
 * A parameter is a type's name, with `?` if it is optional, or the types of an optional object's members.
 * @typedef {string | Record<string, string>} Parameter
 */

/** @param {unknown} value */
function typeOf(value) {
  // instanceof would miss the objects of Jest's sandbox.
  return Object.prototype.toString.call(value).slice('[object '.length, -1).toLowerCase();
}

/**
 * @param {string} place
 * @param {unknown} value
 * @param {string} type
 */
function checkType(place, value, type) {
  const names = type.replace('?', '').split('|');
  const fits = value === undefined ? type.endsWith('?') : names.includes('value') || names.includes(typeOf(value));
  if (!fits) throw new TypeError(`${place} must be of the type ${names.join(' or ')}, not ${typeOf(value)}.`);
}

/**
 * @param {string} name
 * @param {unknown[]} given
 * @param {Parameter[]} parameters
 */
function checkArguments(name, given, parameters) {
  if (given.length > parameters.length) {
    throw new TypeError(`${name}() takes at most ${parameters.length} argument(s), not ${given.length}.`);
  }

  parameters.forEach((parameter, i) => {
    checkType(`Argument ${i + 1} of ${name}()`, given[i], typeof parameter === 'string' ? parameter : 'object?');
    if (typeof parameter === 'string') return;

    for (const [option, value] of Object.entries(given[i] ?? {})) {
      if (!Object.hasOwn(parameter, option)) {
        throw new TypeError(`${name}() has no option ${option}. It has ${Object.keys(parameter).join(', ')}.`);
      }
      checkType(`The option ${option} of ${name}()`, value, `${parameter[option]}?`);
    }
  });
}

/**
 * Makes the asynchronous methods of an object reject wrong arguments, and returns the object.
 * @template T
 * @param {T} object
 * @param {Record<string, Parameter[]>} signatures
 */
function checkMethods(object, signatures) {
  const methods = /** @type {Record<string, (...given: unknown[]) => unknown>} */ (object);

  for (const [name, parameters] of Object.entries(signatures)) {
    const method = methods[name];
    methods[name] = async function (...given) {
      checkArguments(name, given, parameters);
      return method.apply(this, given);
    };
  }
  return object;
}

module.exports = { checkArguments, checkMethods, typeOf };
