// A browser speaks STOMP over WebSocket with stomp.js, and the management UI lists it.
import assert from 'node:assert/strict';
import { join } from 'node:path';

import { launch, logIn } from '../page/browser.mjs';
import { finish, go, test } from '../page/harness.mjs';

async function main() {
  const browser = await launch();
  const page = await browser.newPage();
  await logIn(page);

  await test('stomp.js sends and receives text and binary bodies', async () => {
    const client = await browser.newPage();
    await client.addScriptTag({
      path: join(process.env.PROTOCOL_PACKAGES, '@stomp/stompjs/bundles/stomp.umd.js'),
    });
    const bodies = await client.evaluate(
      (brokerURL) =>
        new Promise((resolve, reject) => {
          const found = [];
          const stomp = new window.StompJs.Client({ brokerURL, onStompError: reject });
          stomp.onWebSocketClose = () => reject(new Error('the connection has ended'));
          stomp.onConnect = () => {
            stomp.subscribe('/topic/chat', ({ binaryBody }) => {
              if (found.push([...binaryBody]) === 2) resolve(found);
            });
            stomp.publish({ destination: '/topic/chat', body: 'ü' });
            stomp.publish({ destination: '/topic/chat', binaryBody: new Uint8Array([0, 255]) });
          };
          stomp.activate();
        }),
      process.env.STOMP_URL,
    );
    assert.deepEqual(bodies, [
      [195, 188],
      [0, 255],
    ]);
  });

  await test('the UI shows the protocols and an AMQP 1.0 link', async () => {
    await go(page, 'connections');
    await page.getByRole('cell', { name: 'Web STOMP 1.2' }).waitFor();
    await go(page, 'channels');
    await page.getByText("link '<b>', sending to /exchanges/amq.topic").waitFor();
  });

  await finish(browser);
}

main();
