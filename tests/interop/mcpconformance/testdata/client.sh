#!/bin/sh
# The client of one scenario: what an administrator would type to use the MCP server at $1.
# It speaks neither MCP nor OAuth; the node does.
set -eu
url=$1
name=$(echo "$MCP_CONFORMANCE_SCENARIO" | tr / -)
server=s$$ # the scenario's name would make the names of its tools too long

agentos() { "$AGENTOS" --state-dir "$STATE_DIR" "$@"; }
context() { printf %s "${MCP_CONFORMANCE_CONTEXT:-null}" | jq -r ".$1 // empty"; }

# sse-retry measures a delay, so it runs while the other scenarios wait.
exec 9>lock
if [ "$name" = sse-retry ]; then flock 9; else flock --shared 9; fi

set --
case $name in
auth-client-credentials-*) set -- --oauth client-credentials ;;
auth-basic-cimd) set -- --oauth login --oauth-client-id https://conformance-test.local/client-metadata.json ;;
auth-*) set -- --oauth login ;;
esac
if [ -n "${MCP_CONFORMANCE_CONTEXT:-}" ]; then
  umask 077
  context 'client_secret // .private_key_pem' >"$name.secret"
  flag=--oauth-client-secret-file
  [ -z "$(context private_key_pem)" ] || flag=--oauth-private-key-file
  set -- "$@" --oauth-client-id "$(context client_id)" $flag "$name.secret"
fi
agentos tools add "$server" --mcp "$url" "$@" --output json >"$name.json"
if grep -q 'agentos tools login' "$name.json"; then
  agentos tools login "$server" --output json >"$name.json"
fi

tool=$(jq -r '.tool.offers[0].tool_id // empty' "$name.json")
[ -n "$tool" ] || exec echo done
input='{}'
[ "$name" != tools_call ] || input='{"a":2,"b":3}'
echo "{\"model_ref\": \"builtin/echo-1\", \"tool_ids\": [\"$tool\"]}" | agentos agents put "agt_$name" --file -

# call runs the tool once, and answers a question with the form's defaults.
call() {
  agentos runs create --agent "agt_$name" --text "/call $tool $input" --watch --output json | tee "$name.events" |
    jq --unbuffered -r '.event | select(.type == "agentos.run.waiting") | .run_id' |
    while read -r run; do
      open=$(agentos runs get "$run" --output json | jq -r '.run.waiting.calls[0].tool_call_id')
      [ "$open" = null ] || agentos calls answer "$run" "$open" --json '{}'
    done
}
call
if grep -q 'agentos tools login' "$name.events"; then
  agentos tools login "$server"
  call
fi
jq -e -s 'map(.event | select(.type == "agentos.tool.call.completed").payload) | debug | .[0].status == "ok"' "$name.events"
echo done
