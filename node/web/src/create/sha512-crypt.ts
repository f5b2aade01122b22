// The password hash `$6$` of crypt(3), according to "Unix crypt using SHA-256 and SHA-512" by Ulrich Drepper. The packages for it
// either need Node.js, or give a wrong hash for text outside of ASCII.

import { sha512 } from '@noble/hashes/sha2.js';

const ALPHABET = './0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz';
const SALT_LENGTH = 16;

function digest(parts: Uint8Array[]): Uint8Array {
  const hash = sha512.create();
  for (const part of parts) hash.update(part);
  return hash.digest();
}

function stretched(bytes: Uint8Array, length: number): Uint8Array {
  return Uint8Array.from({ length }, (_, at) => bytes[at % bytes.length] ?? 0);
}

/** Each group of three bytes has one from each third of the digest, in a rotating order. */
function encoded(bytes: Uint8Array): string {
  const letters = (value: number, count: number): string =>
    Array.from({ length: count }, (_, at) => ALPHABET[(value >> (6 * at)) & 63]).join('');
  const groups = Array.from({ length: 21 }, (_, group) => {
    const byte = (at: number): number => bytes[group + 21 * ((group + at) % 3)] ?? 0;
    return letters((byte(0) << 16) | (byte(1) << 8) | byte(2), 4);
  });
  return groups.join('') + letters(bytes[63] ?? 0, 2);
}

export function randomSalt(): string {
  return Array.from(crypto.getRandomValues(new Uint8Array(SALT_LENGTH)), (byte) => ALPHABET[byte % 64]).join('');
}

export function sha512Crypt(password: string, saltText: string, rounds: number): string {
  const key = new TextEncoder().encode(password);
  const salt = new TextEncoder().encode(saltText);
  const alternate = digest([key, salt, key]);
  const first = [key, salt, stretched(alternate, key.length)];
  for (let bits = key.length; bits > 0; bits >>= 1) first.push(bits & 1 ? alternate : key);
  let last = digest(first);
  const keyBytes = stretched(digest(Array(key.length).fill(key)), key.length);
  const saltBytes = stretched(digest(Array(16 + (last[0] ?? 0)).fill(salt)), salt.length);
  for (let round = 0; round < rounds; round += 1) {
    const middle = [...(round % 3 ? [saltBytes] : []), ...(round % 7 ? [keyBytes] : [])];
    last = digest(round % 2 ? [keyBytes, ...middle, last] : [last, ...middle, keyBytes]);
  }
  return `$6$rounds=${rounds}$${saltText}$${encoded(last)}`;
}
