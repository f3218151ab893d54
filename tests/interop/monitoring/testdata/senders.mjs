// Prints events of Stripe, Shopify, Linear and Jira as a JSON array, signed with the secret in the first argument.
import { createHmac } from 'node:crypto';
import { LinearWebhookClient, LINEAR_WEBHOOK_SIGNATURE_HEADER } from '@linear/sdk/webhooks';
import '@shopify/shopify-api/adapters/node';
import { createSHA256HMAC } from '@shopify/shopify-api/runtime';
import Stripe from 'stripe';

const secret = process.argv[2];
const events = [];
const bodyOf = (members) => JSON.stringify({ title: 'Größe: 5 €', ...members }, null, 2);
const hex = (body) => createHmac('sha256', secret).update(body).digest('hex');

function stripe(name, status, sign) {
  const body = bodyOf({ id: `evt_${name}`, object: 'event' });
  const header = (options) => Stripe.webhooks.generateTestHeaderString({ payload: body, secret, ...options });
  events.push({ name: `stripe_${name}`, verify: 'stripe', header: 'Stripe-Signature', body, value: sign(header), status });
}

const now = Math.floor(Date.now() / 1000);
stripe('current', 202, (header) => header({}));
stripe('late', 401, (header) => header({ timestamp: now - 600 }));
stripe('test_scheme', 401, (header) => header({ scheme: 'v0' }));
stripe('rotated', 202, (header) => `${header({ timestamp: now, secret: 'former' })},${header({ timestamp: now }).split(',')[1]}`);

const order = bodyOf({ id: 820982911946154 });
const shopify = await createSHA256HMAC(secret, order);
events.push({ name: 'shopify', verify: 'hmac', header: 'X-Shopify-Hmac-SHA256', body: order, value: shopify, status: 202 });

// Linear's library only verifies. It throws if the signature isn't as Linear would send it.
const issue = bodyOf({ action: 'create', type: 'Issue', webhookTimestamp: Date.now() });
new LinearWebhookClient(secret).verify(Buffer.from(issue), hex(issue));
events.push({ name: 'linear', verify: 'hmac', header: LINEAR_WEBHOOK_SIGNATURE_HEADER, body: issue, value: hex(issue), status: 202 });

// Jira has no library for this.
const ticket = bodyOf({ webhookEvent: 'jira:issue_created' });
events.push({ name: 'jira', verify: 'hmac', header: 'X-Hub-Signature', body: ticket, value: `sha256=${hex(ticket)}`, status: 202 });

console.log(JSON.stringify(events));
