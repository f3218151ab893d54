// The suite imports fs.globSync, which came with Node.js 22, for a command that isn't used here.
// This lets it load on older versions.
import fs from "node:fs";
import { register } from "node:module";

const asURL = (source) => "data:text/javascript," + encodeURIComponent(source);

if (!fs.globSync) {
  const extended = asURL(`export * from "node:fs"; export const globSync = undefined;`);
  register(asURL(`export const resolve = (name, context, next) =>
    name === "fs" && context.parentURL.includes("/@modelcontextprotocol/conformance/")
      ? { url: ${JSON.stringify(extended)}, shortCircuit: true }
      : next(name, context);`));
}
