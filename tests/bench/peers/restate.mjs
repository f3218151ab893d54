// The three-step run as a Restate service: node restate.mjs PORT MODEL_SERVER_ADDRESS [OTHER_INGRESS_ADDRESS]
import http from "node:http";
import * as restate from "@restatedev/restate-sdk";

const [port, models, otherIngress] = process.argv.slice(2);
const agent = new http.Agent({ keepAlive: true });
const tools = [{ type: "function", function: { name: "echo" } }];

function post(url, value, moreHeaders = {}) {
  const body = JSON.stringify(value);
  const headers = { "content-type": "application/json", "content-length": Buffer.byteLength(body), ...moreHeaders };
  return new Promise((resolve, reject) => {
    const request = http.request(url, { method: "POST", agent, headers }, (response) => {
      let text = "";
      response.on("data", (chunk) => (text += chunk));
      response.on("end", () => (response.statusCode === 200 ? resolve(JSON.parse(text)) : reject(new Error(text))));
    });
    request.on("error", reject).end(body);
  });
}

async function complete(model, messages) {
  const answer = await post(`http://${models}/v1/chat/completions`, { model, messages, tools });
  return answer.choices[0].message;
}

async function callTool(model, input) {
  return model === "paced" ? JSON.stringify(await post(`http://${models}/paced`, JSON.parse(input))) : input;
}

async function run(ctx, { text, model = "three" }) {
  const messages = [{ role: "user", content: text }];
  const first = await ctx.run("model", () => complete(model, messages));
  const call = first.tool_calls[0];
  const result = await ctx.run("tool", () => callTool(model, call.function.arguments));
  messages.push(first, { role: "tool", tool_call_id: call.id, content: result });
  return (await ctx.run("model", () => complete(model, messages))).content;
}

function forward(ctx, input) {
  const headers = { "idempotency-key": ctx.rand.uuidv4() };
  return ctx.run("call", () => post(`http://${otherIngress}/agent/run`, input, headers));
}

restate.serve({ port: Number(port), services: [restate.service({ name: "agent", handlers: { run, forward } })] });
