package main

import (
	"slices"
	"strings"

	"github.com/nexixai/agentos/cmd/agentos/internal/cli"
)

// nonEditingVerbs are the names of the commands that only read, create, delete or act.
func nonEditingVerbs() []string {
	return strings.Fields(`accept add adjust answer apply approve backends bash cancel certificate chat check compare config context
		create debug decline delete deletions deliveries deny diff disable down drain enable explain export finalize fish
		forget get import init introduce join list load login logins logout logs members move nuke pause ping powershell prune
		reattach recover redeliver redeploy refresh rekey release remove replay request restart restore resume retire-ca retry revert
		revisions rotate rotate-ca rotate-gossip-key run search serve statement status suspend test test-alert transfer trigger
		unload up usage use validate verify version watch whoami zsh`)
}

// replacingCommands take a whole definition or a single setting, so they have no flag for a part of it.
func replacingCommands() []string {
	return []string{
		"agents put", "issuers put", "models prices", "peerings addresses", "peerings trust", "rulesets put", "tenants quotas", "tools put",
	}
}

// nonSettingFlags select an object, name a file that replaces it, or control the command.
func nonSettingFlags() []string {
	return []string{
		"file", "copy", "if-unchanged", "yes-really", "help",
		"agents connect --check", "agents connect --check-message", "models tier --automatic", "tools add --print",
		"offers put --to", "offers put --to-customer", "offers put --tool", "offers put --model", "offers put --key-out",
		"offers use --also", "peerings exports --add", "peerings exports --none", "peerings exports --remove",
		"peerings trust --ca", "peerings trust --expect-fingerprint",
	}
}

const editedArguments = `{"type":"object","properties":{"customer":{"type":"string"},"owner":{"type":"string"}}}`

// editFiles returns the files that the cases name, by their names in $DIR.
func editFiles() map[string]string {
	const (
		settings = `description: Stored, approval: always, separate_approver: true, auto_approve: {required: [customer]}, wait_ms: 60000`
		caller   = `idempotent: true, retry_for_ms: 5000, send_caller: true, bind: {owner: user_id}`
		request  = `run_request: {agent_id: agt_sample_echo_v1, input: {type: text, text: Stored}, context: {labels: {a: b}, user_id: ann},
			tooling: {require_approval: [tool.wait]}, run_options: {timeout_ms: 9000, max_cost_usd: 1, max_tokens: 900, max_steps: 3}}`
		operations = `{openapi: 3.0.0, info: {title: Shop, version: "1"}, paths: {
			/orders: {get: {operationId: list, tags: [read], responses: {"200": {description: ok}},
				parameters: [{name: page, in: query, schema: {type: string}}, {name: X-Shop, in: header, schema: {type: string}}]},
			post: {operationId: order, responses: {"200": {description: ok}}}}}}`
	)

	files := map[string]string{
		"route.yaml": `{match: {agent_id: agt_x, labels: {a: b}, model_tier: fast, region: eu, data_classification: public,
			required_capabilities: [runs]}, targets: [{organization: globex, weight: 3, max_data_classification: public}, {local: true}],
			redact: pol_default, require_receipts: true, no_client_tools: true, restore_values: true, adopt_timeout: true,
			lost_after_ms: 60000, max_hold_ms: 60000, on_lost: replace, on_failure: avoid, slow_after_ms: 60000, sticky: user}`,
		"schedule.yaml": `{` + request + `, cron: "0 8 * * *", timezone: Europe/Berlin, overlap: allow, catch_up_ms: 60000, status: paused}`,
		"trigger.yaml": `{` + request + `, status: paused, event: {verify: hmac, header: X-Sig, secret: ` + storedSecret + `,
			when: {required: [b]}, conversation: /id, max_per_hour: 5, retry_failed: true}}`,
		"mcp.yaml": `{kind: mcp, ` + settings + `, ` + caller + `,
			config: {url: "$MCP", headers: {X-Key: ` + storedSecret + `}, timeout_ms: 9000, tools: {find: {idempotent: false}}}}`,
		"login.yaml": `{kind: mcp, config: {url: "$MCP", oauth: {client_id: me, scopes: [a], issuer: "$TOKEN", prompt: consent}}}`,
		"agent_tool.yaml": `{kind: agent, ` + settings + `, input_schema: ` + editedArguments + `,
			config: {agent_id: agt_x, organization: globex, history: true, output_schema: {type: object}}}`,
		"shop.yaml": operations,
		"backend.yaml": `{kind: vllm, url: "$MODEL/v1", region: eu, key: ` + storedSecret + `, headers: {X-Key: ` + storedSecret + `},
			idle_timeout_ms: 60000, model_settings: {one: {context_window_tokens: 9000, extra_body: {guardrail: strict}}}}`,
		"agent.yaml": `{only_tool: tool.edited, name: Own, run_retention_ms: 315360000000, run_defaults: {max_wait_ms: 60000, timeout_ms: 90000}}`,
		"sold.yaml":  `{name: Sold, model_ref: "tier:fast", tool_ids: [tool.kv.get], memory_owner: tenant}`,
		"grants.yaml": `{exports: [{tenant_id: tnt_a, local_tenant_id: tnt_demo, scopes: ["runs:create", "runs:read"], agents: [agt_x],
			journal: full, max_data_classification: internal, delete_on_request: true,
			quotas: {max_concurrent_runs: 9, max_run_cost_usd: 1, budget: {max_cost_usd: 9, window: day, lower_cap: false}}},
			{tenant_id: tnt_demo, local_tenant_id: tnt_demo, agents: [agt_y]}]}`,
	}
	for name, text := range files {
		files[name] = strings.Join(strings.Fields(text), " ")
	}
	return files
}

func editCases() []editCase {
	return slices.Concat(runEdits(), toolEdits(), connectEdits(), modelEdits(), tradeEdits(), clusterEdits())
}

func runEdits() []editCase {
	route := editCase{
		command: "routes put", object: "rte_edited", role: cli.RoleTenantAdmin,
		store: []string{"routes put rte_edited --file $DIR/route.yaml"}, show: []string{"routes get rte_edited"},
		edits: []flagEdit{
			{"--agent agt_y", "agent_id=agt_y", "-agent_id"},
			{"--to globex --to local=0", "targets.1.weight=0", "!must be ORG"},
			{"--weight globex=5", "targets.0.weight=5", "!must be ORG"},
			{"--label c=d", "labels.c=d", "-labels"},
			{"--tier premium", "model_tier=premium", "-model_tier"},
			{"--region us", "region=us", "-region"},
			{"--class internal", "match.data_classification=internal", "-match.data_classification"},
			{"--capability files", `required_capabilities=["runs","files"]`, "-required_capabilities"},
			{"--ruleset pol_reversible", "redact=pol_reversible", "-redact"},
			{"--max-class internal", "max_data_classification=internal", "max_data_classification=restricted"},
			{"--require-receipts=false", "require_receipts", ""},
			{"--client-tools", "no_client_tools=false", ""},
			{"--no-client-tools=false", "no_client_tools=false", ""},
			{"--restore-values=false", "restore_values=false", ""},
			{"--adopt-timeout=false", "adopt_timeout=false", ""},
			{"--lost-after 2m", "lost_after_ms=120000", "!lost_after_ms"},
			{"--max-hold 2m", "max_hold_ms=120000", "max_hold_ms"},
			{"--on-lost fail", "on_lost=fail", "on_lost=fail"},
			{"--on-failure replace", "on_failure=replace", "on_failure=none -slow_after_ms"},
			{"--slow-after 2m", "slow_after_ms=120000", "slow_after_ms"},
			{"--sticky session", "sticky=session", "sticky=principal"},
		},
	}
	set := route
	set.command = "routes set"

	return []editCase{route, set, {
		command: "schedules put", object: "sch_timed", role: cli.RoleTenantAdmin,
		store: []string{"schedules put sch_timed --file $DIR/schedule.yaml"}, show: []string{"schedules get sch_timed"},
		edits: []flagEdit{
			{"--cron @daily", "cron=@daily", "!requires --cron"},
			{"--max-cost 2", "max_cost_usd=2", "-max_cost_usd"},
			{"--agent agt_acme_editor_v1", "agent_id=agt_acme_editor_v1", "!requires --agent"},
			{"--text New", "input.text=New", "!requires --text"},
			{"--label c=d", "labels.c=d", "-labels"},
			{"--timeout 1m", "timeout_ms=60000", "-timeout_ms"},
			{"--max-tokens 800", "max_tokens=800", "-max_tokens"},
			{"--timezone Asia/Tokyo", "timezone=Asia/Tokyo", "timezone=UTC"},
			{"--overlap cancel", "overlap=cancel", "overlap=skip"},
			{"--catch-up 2m", "catch_up_ms=120000", "catch_up_ms=3600000"},
			{"--when {}", "!requires --verify", ""},
		},
	}, {
		command: "schedules put", object: "sch_trigger", role: cli.RoleTenantAdmin,
		store: []string{"schedules put sch_trigger --file $DIR/trigger.yaml"}, show: []string{"schedules get sch_trigger"},
		edits: []flagEdit{
			{"--text New", "input.text=New", "-input.text"},
			{"--when $DIR/schema.json", "when", "-when"},
			{"--verify github", "verify=github -header", "!requires --cron"},
			{"--signature-header X-Other", "header=X-Other", "!--signature-header"},
			{"--secret-file $DIR/fresh", "same", "same"},
			{"--conversation /key", "conversation=/key", "-conversation"},
			{"--max-per-hour 6", "max_per_hour=6", "max_per_hour=60"},
			{"--retry-failed=false", "retry_failed", ""},
			{"--timezone UTC", "!--verify", ""},
		},
	}, {
		command: "webhooks put", object: "whk_edited", role: cli.RoleTenantAdmin,
		store: []string{"webhooks put whk_edited --url $TOKEN --event failed --agent agt_x --label '' --label a=b"},
		show:  []string{"webhooks get whk_edited"},
		edits: []flagEdit{
			{"--url $OTHER_TOKEN", "url=$OTHER_TOKEN", "!requires --url"},
			{"--event waiting", `events=["agentos.run.waiting"]`, "events"},
			{"--agent agt_y", `agent_ids=["agt_y"]`, "-agent_ids"},
			{"--label c=d", "labels.c=d", "-labels"},
		},
	}, {
		command: "memory put", object: "notes edited", role: cli.RoleUser,
		store: []string{`memory put notes edited --value 1 --metadata {"a":"b"}`}, show: []string{"memory get notes edited"},
		edits: []flagEdit{{"--value 2", "value=2", "!valid JSON"}, {`--metadata {"a":"c"}`, "metadata.a=c", "-metadata"}},
	}}
}

func toolEdits() []editCase {
	const (
		imports = " --openapi $DIR/shop.yaml"
		shop    = "tools add shop --url $TOKEN --description Stored --timeout 9s --response-header Location" + imports
	)
	fromFile := func(name string, edits ...flagEdit) editCase {
		return editCase{
			command: "tools add", object: name, role: cli.RoleTenantAdmin, edits: edits,
			store: []string{"tools put tool." + name + " --file $DIR/" + name + ".yaml"}, show: []string{"tools get tool." + name},
		}
	}

	return []editCase{
		fromFile("mcp",
			flagEdit{"--description New", "tool.description=New", "-tool.description"},
			flagEdit{"--timeout 1m", "timeout_ms=60000", "-timeout_ms"},
			flagEdit{"--timeout-ms 5", "timeout_ms=5", "-timeout_ms"},
			flagEdit{"--header-file $DIR/fresh.headers", "-X-Key X-Fresh", "-headers"},
			flagEdit{"--mcp $OTHER_MCP", "!--header-file", "!--header-file"},
			flagEdit{"--mcp $OTHER_MCP --header-file ''", "url=$OTHER_MCP -headers", ""},
			flagEdit{"--queue office", "!--header-file", "same"},
			flagEdit{"--approval never", "approval -auto_approve -separate_approver", "approval -auto_approve -separate_approver"},
			flagEdit{`--auto-approve {"required":["owner"]}`, "auto_approve", "-auto_approve"},
			flagEdit{"--separate-approver=false", "-separate_approver", ""},
			flagEdit{"--send-caller=false", "-send_caller", ""},
			flagEdit{"--bind customer=user_id", "bind.customer=user_id", "-bind"},
			flagEdit{"--bind owner=", "-bind.owner", ""},
			flagEdit{"--idempotent=false", "tool.idempotent=false", ""},
			flagEdit{"--retry-for 1m", "retry_for_ms=60000", "-retry_for_ms"},
			flagEdit{"--history", "!requires --agent", ""},
		),
		fromFile("login",
			flagEdit{"--oauth-client-id you", "client_id=you", "-client_id"},
			flagEdit{"--oauth-scope b", `scopes=["b"]`, "-scopes"},
			flagEdit{"--oauth personal", "grant=personal left_out", "-oauth -left_out offers"},
			flagEdit{"--oauth-client-secret-file $DIR/fresh", "client_secret", "same"},
			flagEdit{"--oauth-private-key-file $DIR/client.pem", "private_key", "same"},
			flagEdit{"--oauth-issuer $OTHER_TOKEN", "issuer", "-issuer"},
			flagEdit{"--oauth-prompt login", "prompt=login", "-prompt"},
		),
		fromFile("agent_tool",
			flagEdit{"--agent agt_y", "agent_id=agt_y", "!agent_id"},
			flagEdit{"--history=false", "-history", ""},
			flagEdit{"--organization acme", "organization=acme", "-organization"},
			flagEdit{"--files", "files=true", ""},
			flagEdit{"--no-files=false", "files=true", ""},
			flagEdit{"--output-schema $DIR/schema.json", "output_schema.required", "-output_schema"},
		),
		{
			command: "tools add", object: "shop", role: cli.RoleTenantAdmin,
			store: []string{"-tools delete tool.shop", shop}, show: []string{"tools get tool.shop"},
			edits: []flagEdit{
				{"--url $OTHER_TOKEN", "url=$OTHER_TOKEN", "!url"},
				{"--unchecked-body", "unchecked_body=true", ""},
				{"--response-header ETag", `response_headers=["ETag"]`, "-response_headers"},
				{imports, "same", "same"},
				{"--extend" + imports, "same", ""},
				{"--no-approval" + imports, "approval", ""},
				{"--operation list" + imports, "-operations.1 -offers.1 -tools.order", "!requires --openapi"},
				{"--tag read" + imports, "-operations.1 -offers.1 -tools.order", "!requires --openapi"},
				{"--omit page" + imports, "omit operations.0 offers.0", "!requires --openapi"},
				{"--header-argument X-Shop" + imports, "operations.0 offers.0", "!requires --openapi"},
			},
		},
		{
			command: "tools add", object: "paid", role: cli.RoleTenantAdmin,
			store: []string{"tools add paid --description Stored --url $TOKEN --header-file $DIR/stored.headers" + storedOAuth + imports},
			show:  []string{"tools get tool.paid"},
			edits: []flagEdit{
				{"--description New", "tool.description=New", ""},
				{"--timeout 1m", "timeout_ms=60000", "-timeout_ms"},
				{imports, "same", ""},
				{"--oauth-client-secret-file $DIR/fresh", "same", ""},
				{"--url $OTHER_TOKEN", "!again", ""},
				{"--oauth-token-url $OTHER_TOKEN", "!again", "!again"},
			},
		},
	}
}

const storedOAuth = " --oauth client-credentials --oauth-token-url $TOKEN --oauth-client-id me --oauth-client-secret-file $DIR/stored"

func connectEdits() []editCase {
	const (
		connect = "agents connect agt_edited --a2a $A2A --max-class internal --header-file $DIR/stored.headers --region eu --per-call 1" +
			" --failed-is-crash=false --stateless --repeat-message --share-memory --card-key $DIR/card.pem" +
			" --timeout 9s --send-caller --description Stored --approval always --idempotent" + storedOAuth + " --oauth-scope a"
		again = " --header-file $DIR/stored.headers --oauth-client-secret-file $DIR/stored"
	)

	return []editCase{{
		command: "agents connect", object: "agt_edited", role: cli.RoleTenantAdmin,
		store: []string{
			connect + " --oauth-issuer '' --allow-host ''", "agents put agt_edited --file $DIR/agent.yaml", "agents connect agt_edited",
		},
		show: []string{"agents get agt_edited", "tools get tool.edited"},
		edits: []flagEdit{
			{"--header-file $DIR/fresh.headers", "-X-Key X-Fresh", "-headers"},
			{"--per-call 2", "per_call_usd=2", "!must not be empty"},
			{"--per-call 0", "-per_call_usd", ""},
			{"--a2a $OTHER_A2A", "!again", "!--a2a is required"},
			{"--a2a $OTHER_A2A --header-file ''", "!again", ""},
			{"--a2a $OTHER_A2A --header-file '' --oauth ''", "url -headers -oauth", ""},
			{"--allow-host b.example", "!again", "same"},
			{"--allow-host b.example --oauth '' --header-file $DIR/stored.headers", `allowed_hosts=["b.example"] -oauth`, ""},
			{"--max-class public", "max_data_classification=public", "!--max-class is required"},
			{"--region us", "region=us", "-region"},
			{"--failed-is-crash", "failed_is_crash=true", ""},
			{"--stateless=false", "-stateless", ""},
			{"--repeat-message=false", "-repeat_message", ""},
			{"--share-memory=false", "-share_memory", ""},
			{"--card-key $DIR/card2.pem", "card_key", "-card_key"},
			{"--max-wait 2m", "max_wait_ms=120000", "max_wait_ms=86400000"},
			{"--timeout 1m", "config.timeout_ms=60000", "-config.timeout_ms"},
			{"--send-caller=false", "-send_caller", ""},
			{"--description New", "tool.description=New agent.description=New", "tool.description agent.description"},
			{"--approval never", "approval", "approval"},
			{"--idempotent=false", "idempotent=false", ""},
			{"--oauth client-credentials", "same", "!again"},
			{"--oauth-token-url $OTHER_TOKEN", "!again", "!again"},
			{"--oauth-client-id you" + again, "client_id=you", "!again"},
			{"--oauth-client-secret-file $DIR/fresh", "same", "!again"},
			{"--oauth-private-key-file $DIR/client.pem --header-file $DIR/stored.headers", "private_key -client_secret", "same"},
			{"--oauth-scope b" + again, `scopes=["b"]`, "!again"},
			{"--oauth-issuer $TOKEN" + again, "issuer", "same"},
		},
	}}
}

func modelEdits() []editCase {
	const backend = "models put own --file $DIR/backend.yaml --server-ca-file $DIR/ca.pem --tenant tnt_demo --exclusive"

	return []editCase{{
		command: "models put", object: "own", role: cli.RolePlatformAdmin, store: []string{backend}, show: []string{"models get own"},
		edits: []flagEdit{
			{"--region us", "region=us", "-region"},
			{"--exclusive=false", "-exclusive", ""},
			{"--key-file $DIR/fresh", "same", "key=none"},
			{"--node-key-file $DIR/fresh", "key=file key_file", "same"},
			{"--key-command token", "!key_command", "same"},
			{"--header-file $DIR/fresh.headers", "header_names", "-header_names"},
			{"--server-ca-file $DIR/ca2.pem", "ca_pem", "-ca_pem"},
			{"--kind openai", "kind=openai models", "kind=openai models"},
			{"--url $OTHER_MODEL/v1", "url key=none -header_names -ca_pem", "!--url"},
		},
	}, {
		command: "models tier", object: "fast", role: cli.RolePlatformAdmin,
		store: []string{backend, "models tier fast own/one --canary own/two --percent 5 --by agent"}, show: []string{"models tier"},
		edits: []flagEdit{
			{"--percent 9", "percent=9", "!percent"},
			{"--canary own/three", "canary.model=own/three", "-canary"},
			{"--by tenant", "by=tenant", "by=tenant"},
			{"own/three", `models=["own/three"] chat_models=["own/three"]`, ""},
			{"own/two", `models=["own/two"] chat_models=["own/two"] -canary`, ""},
		},
	}, {
		command: "budgets put", object: "edited", role: cli.RoleTenantAdmin,
		store: []string{"budgets put edited --per principal --id ann --budget 5/day --lower-cap=false --max-runs 5"},
		show:  []string{"budgets get edited"},
		edits: []flagEdit{
			{"--budget 9/month", "max_cost_usd=9 window=month", "max_cost_usd=0 window=none lower_cap"},
			{"--max-runs 9", "max_concurrent_runs=9", "-max_concurrent_runs"},
			{"--per buyer", "per=buyer", "!requires --per"},
			{"--id bob", "id=bob", "-id"},
			{"--lower-cap", "lower_cap=true", ""},
		},
	}}
}

func tradeEdits() []editCase {
	grant := []flagEdit{
		{"--max-runs 3", "max_concurrent_runs=3", "-max_concurrent_runs"},
		{"--budget 5/month", "max_cost_usd=5 window=month", "-budget"},
		{"--scopes runs:read", `scopes=["runs:read"]`, "scopes"},
		{"--agents agt_z", `agents=["agt_z"]`, "agents"},
		{"--lower-cap", "lower_cap=true", ""},
		{"--max-run-cost 2", "max_run_cost_usd=2", "-max_run_cost_usd"},
		{"--max-class public", "max_data_classification=public", "max_data_classification"},
		{"--journal withheld", "journal=withheld", "journal=withheld"},
		{"--delete-on-request=false", "-delete_on_request", ""},
	}
	storeGrants := []string{"peerings exports globex --file $DIR/grants.yaml"}
	const (
		offer = "agt_sold --tenant tnt_demo --to-customer tnt_smith"
		price = " --per-run 0.02 --per-million-in 3 --per-million-out 15"
		use   = "globex/agt_globex_translator_v1"
	)

	return []editCase{{
		command: "grants put", object: "globex/tnt_a", role: cli.RolePlatformAdmin,
		store: storeGrants, show: []string{"grants list"}, edits: grant,
	}, {
		command: "peerings exports", object: "globex --tenant tnt_a=tnt_demo", role: cli.RolePlatformAdmin,
		store: storeGrants, show: []string{"grants list"},
		edits: append(slices.Clone(grant),
			flagEdit{"--add-scope runs:cancel", "scopes", "same"}, flagEdit{"--tenant tnt_demo", "same", "!invalid --tenant"}),
	}, {
		command: "offers put", object: offer, role: cli.RolePlatformAdmin,
		store: []string{
			"agents put agt_sold --tenant tnt_demo --file $DIR/sold.yaml",
			"offers put " + offer + price + " --cap 3 --subcontracts --repeatable --journal full --share-memory --listed=false --stream" +
				" --pseudonymous --follow-retention --fixed-schema --keep-grant --budget 90/day --lower-cap=false --max-run-cost 4",
		},
		show: []string{"offers list --own", "grants get tnt_smith"},
		edits: []flagEdit{
			{"--repeatable=false", "repeatable", ""},
			{"--cap 2", "cap_usd=2", "!must not be empty"},
			{"--cap 0", "cap_usd=1.02", ""},
			{"--per-run 0.05 --per-million-in 3 --per-million-out 15", "per_run_usd=0.05", "!must not be empty"},
			{"--per-run 0", "per_run_usd=0 per_million_input_usd=0 per_million_output_usd=0 cap_usd=0", ""},
			{"--per-million-in 4", "!--per-run 0.02 and --per-million-out 15", "!must not be empty"},
			{"--per-million-out 20", "!--per-run 0.02 and --per-million-in 3", "!must not be empty"},
			{"--from 2999-01-01" + price, "announced", "same"},
			{"--subcontracts=false", "subcontracts=false", ""},
			{"--journal withheld", "journal=withheld", "journal=withheld"},
			{"--share-memory=false", "-share_memory -shared_namespaces", ""},
			{"--keep-grant=false", "-keep_grant", ""},
			{"--listed", "listed=true", ""},
			{"--stream=false", "stream", ""},
			{"--pseudonymous=false", "pseudonymous", ""},
			{"--follow-retention=false", "follow_retention", ""},
			{"--fixed-schema=false", "fixed_schema=false", ""},
			{"--budget 80/month", "max_cost_usd=80 window=month", "-budget"},
			{"--lower-cap", "lower_cap=true", ""},
			{"--max-run-cost 5", "max_run_cost_usd=5", "-max_run_cost_usd"},
		},
	}, {
		command: "offers use", object: use, role: cli.RoleTenantAdmin,
		store: []string{"-routes delete rte_globex_agt_globex_translator_v1", "offers use " + use +
			" --as-tool tool.bought --files --history --on-failure avoid --ruleset pol_default --max-class public --require-receipts"},
		show: []string{"routes get rte_globex_agt_globex_translator_v1", "tools get tool.bought"},
		edits: []flagEdit{
			{"--max-class internal", "max_data_classification=internal", "max_data_classification=restricted"},
			{"--on-failure none", "on_failure=none", "on_failure=none"},
			{"--as-tool tool.bought", "same", "same"},
			{"--files=false --as-tool tool.bought", "-files", ""},
			{"--no-files --as-tool tool.bought", "-files", ""},
			{"--history=false --as-tool tool.bought", "-history", ""},
			{"--announced", "same", ""},
			{"--ruleset pol_reversible", "redact=pol_reversible", "-redact"},
			{"--no-redact", "-redact", ""},
			{"--require-receipts=false", "require_receipts", ""},
			{"--client-tools", "no_client_tools=false", ""},
			{"--no-client-tools=false", "no_client_tools=false", ""},
			{"--restore-values=false", "restore_values=false", ""},
		},
	}}
}

func clusterEdits() []editCase {
	const bucket = " --s3-endpoint $S3 --s3-region eu --s3-bucket one --s3-prefix a/ --s3-access-key me --s3-secret-file $DIR/stored" +
		" --s3-session-token-file $DIR/stored --s3-encryption aws:kms --s3-kms-key k"
	bucketEdits := []flagEdit{
		{"--s3-region us", "region=us", "region=us-east-1"},
		{"--s3-kms-key l", "kms_key_id=l", "-kms_key_id"},
		{"--s3-endpoint $OTHER_S3", "!secret_access_key", "!endpoint"},
		{"--s3-endpoint $OTHER_S3 --s3-secret-file $DIR/fresh", "endpoint=$OTHER_S3", ""},
		{"--s3-bucket two", "bucket=two", "!bucket"},
		{"--s3-prefix b/", "prefix=b/", "-prefix"},
		{"--s3-access-key you", "!secret_access_key", "!access_key_id"},
		{"--s3-secret-file $DIR/fresh", "same", "same"},
		{"--s3-session-token-file $DIR/fresh", "!secret_access_key", "!--s3-secret-file"},
		{"--s3-credentials nowhere", "!credentials", "same"},
		{"--s3-encryption AES256", "encryption=AES256 -kms_key_id", "-encryption -kms_key_id"},
	}

	return []editCase{{
		command: "cluster file-bucket put", role: cli.RolePlatformAdmin,
		store: []string{"cluster file-bucket put --grace-period 1h" + bucket}, show: []string{"cluster file-bucket get"},
		edits: append(slices.Clone(bucketEdits), flagEdit{"--grace-period 2h", "grace_period_seconds=7200", "grace_period_seconds=604800"}),
	}, {
		command: "backup targets put", object: "offsite", role: cli.RolePlatformAdmin,
		store: []string{"backup targets put offsite --keep-last 30" + bucket}, show: []string{"backup targets get offsite"},
		edits: bucketEdits,
	}, {
		command: "backup targets put", object: "nightly", role: cli.RolePlatformAdmin,
		store: []string{"backup targets put nightly --dir $DIR/backups --every 48h --at 02:30 --keep-last 30 --keep-days 90 --incremental"},
		show:  []string{"backup targets get nightly"},
		edits: []flagEdit{
			{"--at 03:00", "at=03:00", "at=00:00"},
			{"--keep-last 20", "keep_last=20", "keep_last"},
			{"--keep-days 80", "keep_days=80", "keep_days"},
			{"--every 72h", "every_seconds=259200", "every_seconds=86400"},
			{"--incremental=false", "incremental", ""},
			{"--dir $DIR/other", "directory", "!directory"},
		},
	}, {
		command: "tenants update", object: "tnt_isolation", role: cli.RolePlatformAdmin,
		store: []string{"tenants update tnt_isolation --name Stored --run-retention 90d"}, show: []string{"tenants get tnt_isolation"},
		edits: []flagEdit{
			{"--name New", "name=New", "!name"},
			{"--run-retention 30d", "run_retention_ms=2592000000", "-run_retention_ms"},
			{"--run-retention 1m", "!--yes-really", ""},
			{"--run-retention 1m --yes-really", "run_retention_ms=60000", ""},
		},
	}, {
		command: "audit retention", object: "--tenant tnt_isolation", role: cli.RolePlatformAdmin,
		store: []string{"audit retention --tenant tnt_isolation --keep 90d"}, show: []string{"audit retention --tenant tnt_isolation"},
		edits: []flagEdit{{"--keep 30d", "retention_ms=2592000000", "-retention_ms"}},
	}, {
		command: "contexts put", object: "edited", role: cli.RolePlatformAdmin,
		store: []string{"contexts put edited --api-url $TOKEN --key-file $DIR/stored --ca-file $DIR/ca.pem --tenant tnt_a" +
			" --admin-url $TOKEN --admin-key-file $DIR/stored"},
		show: []string{"contexts get edited"},
		edits: []flagEdit{
			{"--admin-url $MCP", "admin_url", "-admin_url"},
			{"--admin-key-file $DIR/fresh", "admin_key_file", "-admin_key_file"},
			{"--tenant tnt_b", "tenant", "-tenant"},
		},
	}}
}
