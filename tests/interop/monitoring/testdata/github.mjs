// Prints GitHub's example events as a JSON array, each signed with the secret in the first argument.
import { createRequire } from 'node:module';
import { sign } from '@octokit/webhooks-methods';

const events = [];
for (const { name, examples } of createRequire(import.meta.url)('@octokit/webhooks-examples')) {
  for (const example of examples) {
    const body = JSON.stringify(example);
    const signature = await sign(process.argv[2], body);
    events.push({ name, body, signature, action: example.action, sender: example.sender?.login });
  }
}
console.log(JSON.stringify(events));
