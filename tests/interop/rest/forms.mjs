// Usage: node forms.mjs ADDRESS
// Answers each request with its query and its form as qs reads them, and with its If-Match as the ETag.
import { createServer } from "node:http";
import { text } from "node:stream/consumers";
import qs from "qs";

const base = new URL(`http://${process.argv[2]}`);

createServer(async (request, response) => {
  const query = qs.parse(new URL(request.url, base).search.slice(1));
  const form = qs.parse(await text(request));
  response.writeHead(200, { etag: request.headers["if-match"] ?? "none" }).end(JSON.stringify({ query, form }));
}).listen(base.port, base.hostname);
