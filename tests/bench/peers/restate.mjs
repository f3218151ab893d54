// The three-step run as a Restate service: node restate.mjs PORT MODEL_SERVER_ADDRESS
import http from "node:http";
import * as restate from "@restatedev/restate-sdk";

const [port, models] = process.argv.slice(2);
const agent = new http.Agent({ keepAlive: true });
const tools = [{ type: "function", function: { name: "echo" } }];

function complete(messages) {
  const body = JSON.stringify({ model: "three", messages, tools });
  return new Promise((resolve, reject) => {
    const options = { method: "POST", agent, headers: { "content-length": Buffer.byteLength(body) } };
    const request = http.request(`http://${models}/v1/chat/completions`, options, (response) => {
      let text = "";
      response.on("data", (chunk) => (text += chunk));
      response.on("end", () => resolve(JSON.parse(text).choices[0].message));
    });
    request.on("error", reject).end(body);
  });
}

async function run(ctx, input) {
  const messages = [{ role: "user", content: input.text }];
  const first = await ctx.run("model", () => complete(messages));
  const call = first.tool_calls[0];
  const result = await ctx.run("tool", () => call.function.arguments);
  messages.push(first, { role: "tool", tool_call_id: call.id, content: result });
  return (await ctx.run("model", () => complete(messages))).content;
}

restate.serve({ port: Number(port), services: [restate.service({ name: "agent", handlers: { run } })] });
