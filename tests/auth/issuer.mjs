// An OpenID Connect issuer over HTTPS: node issuer.mjs PACKAGES KEY CERTIFICATE PORT.
// It answers each line of JSON on its input with one on its output, and ends with its input.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { createInterface } from 'node:readline';

const [packages, key, certificate, port] = process.argv.slice(2);
const { OAuth2Server } = createRequire(join(packages, 'x.js'))('oauth2-mock-server');
const server = new OAuth2Server(key, certificate);
const seen = { key_fetches: 0, grants: [] };
const withdrawn = new Set();
let login = {};

const allKeys = server.issuer.keys.toJSON.bind(server.issuer.keys);
server.issuer.keys.toJSON = () => {
  ++seen.key_fetches;
  return allKeys().filter(({ kid }) => !withdrawn.has(kid));
};
// Only access tokens have a scope.
server.service.on('beforeTokenSigning', ({ payload }, { body }) => {
  if (!('scope' in payload)) return;
  seen.grants.push({ type: body.grant_type, pkce: 'code_verifier' in body });
  Object.assign(payload, login.claims, { exp: payload.iat + login.seconds });
});
server.service.on('beforeResponse', ({ body }) => {
  body.expires_in = login.seconds;
});

const commands = {
  add_key: async (kid, algorithm) => (await server.issuer.keys.generate(algorithm, { kid })).kid,
  withdraw: (kid) => withdrawn.add(kid).size,
  token: (kid, claims) =>
    server.issuer.buildToken({
      kid,
      scopesOrTransform: (header, payload) => Object.assign(payload, claims),
    }),
  set_login: (claims, seconds) => (login = { claims, seconds }),
  seen: () => seen,
};

async function main() {
  const { issuer } = server;
  await server.start(Number(port), '127.0.0.1');
  issuer.url = `https://127.0.0.1:${port}`;
  for await (const line of createInterface({ input: process.stdin })) {
    const [name, ...values] = JSON.parse(line);
    console.log(JSON.stringify(await commands[name](...values)));
  }
  process.exit(0);
}

main();
