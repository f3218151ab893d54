package api_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/form"
)

// contentGroups returns the measured operations; testdata/unmeasured.txt has all others. A new bound is
// about twice what its request allocates. Two bounds mean that the request reads all objects of a kind,
// of which the long form stores more.
func contentGroups(modelServer string) []contentGroup {
	return []contentGroup{
		{"definitions", storeDefinitions, definitionRows()},
		{"runs", storeLargeRuns, runRows()},
		{"activity", storeActivity, activityRows()},
		{"settings", storeSettings, settingRows()},
		{"tool servers", storeToolServers, toolServerRows()},
		{"tenants", storeTenants, tenantRows()},
		{"models", func(t *testing.T) *largeContent { return storeModels(t, modelServer) }, modelRows()},
		{"cluster", storeCluster, clusterRows()},
		{"peerings", storePeerings, peeringRows()},
		{"offers", storeOffers, offerRows()},
		{"routes", storeRoutes, routeRows()},
		{"cards", storeCards, cardRows()},
		{"forwarded runs", storeForwarded, forwardedRows()},
		{"ledger", storeLedger, ledgerRows()},
	}
}

const (
	listTasks  = `{"jsonrpc":"2.0","id":1,"method":"ListTasks","params":{"pageSize":100,"includeArtifacts":true}}`
	listTools  = `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`
	fetchCalls = `{"fetch":{"worker_id":"wrk_a","queue":"office","max":25,"list_tools":true}}`
	denyCall   = `{"resolve":{"decision":"deny"}}`
	localRoute = `{"route":{"targets":[{"local":true}]}}`
)

func definitionRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/memory/{ns}/{key}":                                         {mostMiB: 4, leastKiB: 220},
		"GET /v1/memory/{ns}:status":                                        {mostMiB: 2},
		"GET /v1/agents/{agent_id}":                                         {mostMiB: 4, leastKiB: 170},
		"GET /v1/tools/{tool_id}":                                           {mostMiB: 2, leastKiB: 56},
		"GET /v1/schedules/{schedule_id}":                                   {mostMiB: 2, leastKiB: 220},
		"POST /v1/schedules/{schedule_id}:pause":                            {mostMiB: 6, leastKiB: 220},
		"POST /v1/schedules/{schedule_id}:resume":                           {mostMiB: 6, leastKiB: 220},
		"POST /v1/schedules/{schedule_id}:trigger":                          {mostMiB: 16, leastKiB: 220},
		"GET /v1/models":                                                    {mostMiB: form.Pick[uint64](2, 392), leastKiB: 2},
		"GET /v1/federation/peer/capabilities":                              {mostMiB: form.Pick[uint64](2, 520), leastKiB: 2},
		"GET /a2a/{agent_id}/.well-known/agent-card.json":                   {mostMiB: 2, leastKiB: 7},
		"GET /a2a/{agent_id}:whole/.well-known/agent-card.json":             {mostMiB: 2, leastKiB: 7},
		"GET /a2a/{tenant_id}/{agent_id}/.well-known/agent-card.json":       {mostMiB: 2, leastKiB: 7},
		"GET /a2a/{tenant_id}/{agent_id}:whole/.well-known/agent-card.json": {mostMiB: 2, leastKiB: 7},

		"GET /v1/memory/{ns}": {
			mostMiB: 64, leastKiB: 3600, list: "memories", id: "key",
		},
		"POST /v1/memory/{ns}:search": {
			mostMiB: 112, leastKiB: 7300, body: `{"query":"word","limit":500}`,
		},
		"GET /v1/agents": {
			mostMiB: 64, leastKiB: 3800, list: "agents", id: "agent_id",
		},
		"GET /v1/agents/{agent_id}/revisions": {
			mostMiB: 64, leastKiB: 3800, list: "revisions", id: "revision",
		},
		"POST /v1/agents/{agent_id}:plan": {
			mostMiB: 6, leastKiB: 170, body: `{"agent":{"name":"n"}}`,
		},
		"POST /v1/agents/{agent_id}:revert": {
			mostMiB: 12, leastKiB: 170, body: `{"revert":{"revision":2}}`,
		},
		"POST /v1/agents/{agent_id}:try": {
			mostMiB: 2, body: `{"agent":{},"run_request":{"input":{"text":"/say {}"}}}`,
		},
		"GET /v1/tools": {
			mostMiB: 64, leastKiB: 3700, list: "tools", id: "tool_id",
		},
		"POST /v1/tools/{tool_id}:plan": {
			mostMiB: 2, leastKiB: 56, body: `{"tool":{"kind":"http","config":{"url":"https://example.com/"}}}`,
		},
		"GET /v1/schedules": {
			mostMiB: 64, leastKiB: 3800, list: "schedules", id: "schedule_id",
		},
		"POST /v1/schedules/{schedule_id}:plan": {
			mostMiB: 8, leastKiB: 220, body: daily,
		},
		"POST /mcp": {
			mostMiB: form.Pick[uint64](64, 464), leastKiB: 1800, body: listTools,
		},
		"GET /.well-known/agent-card.json": {
			mostMiB: 2, leastKiB: 7, query: "tenant_id=tnt_a&agent_id={agent_id}",
		},
	}
}

func runRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/runs/{run_id}":                   {mostMiB: 6, leastKiB: 450},
		"GET /v1/runs/{run_id}/context":           {mostMiB: 12, leastKiB: 450},
		"GET /v1/runs/{run_id}/events":            {mostMiB: 4, leastKiB: 450},
		"GET /v1/federation/runs/{run_id}":        {mostMiB: 6, leastKiB: 450},
		"GET /v1/federation/runs/{run_id}/events": {mostMiB: 6, leastKiB: 450},
		"GET /v1/files/{file_id}/content":         {mostMiB: 20, leastKiB: 14000},
		"GET /v1/responses/{response_id}":         {mostMiB: 14, leastKiB: 920},
		"GET /v1/admin/tenants/{id}/export":       {mostMiB: 648, leastKiB: 53000},
		"POST /v1/runs/{run_id}:replay":           {mostMiB: 24, leastKiB: 450},

		"GET /v1/runs": {
			mostMiB: 112, leastKiB: 3600, list: "runs", id: "run_id",
		},
		"GET /v1/calls": {
			mostMiB: 64, leastKiB: 3500, list: "calls", id: "run_id",
		},
		"POST /a2a/{agent_id}": {
			mostMiB: 240, leastKiB: 3800, body: listTasks,
		},
		"POST /a2a/{agent_id}:whole": {
			mostMiB: 240, leastKiB: 3800, body: listTasks,
		},
		"POST /v1/agents/{agent_id}/runs": {
			mostMiB: 14, leastKiB: 450, body: "{{run_request}}", repeats: "key_0",
		},
		"POST /v1/federation/runs:forward": {
			mostMiB: 8,
			body:    `{"forward":{"run_request":{"agent_id":"agt_a",{run_request}}}}`, repeats: "key_forward",
		},
		"POST /v1/federation/runs/{run_id}:cancel": {
			mostMiB: 6, leastKiB: 190, path: "/v1/federation/runs/{spare_id}:cancel",
		},
		"POST /v1/runs/{run_id}:cancel": {
			mostMiB: 6, leastKiB: 190, path: "/v1/runs/{cancelable_id}:cancel",
		},
		"POST /v1/runs/{run_id}:resume": {
			mostMiB: 24, leastKiB: 190, path: "/v1/runs/{canceled_id}:resume",
		},
		"POST /v1/runs/{run_id}/calls/{tool_call_id}:resolve": {
			mostMiB: 14, leastKiB: 190, path: "/v1/runs/{waiting_id}/calls/{tool_call_id}:resolve", body: denyCall,
		},
	}
}

func activityRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/run-stats": {mostMiB: 8},
		"POST /v1/webhooks/{webhook_id}/deliveries/{delivery_id}:redeliver": {mostMiB: 2, leastKiB: 10},

		"GET /v1/run-trends": {
			mostMiB: 2, leastKiB: 6, query: "days=31",
		},
		"GET /v1/cluster-activity": {
			mostMiB: 2, leastKiB: 2, query: "days=31",
		},
		"GET /v1/usage": {
			mostMiB: 6, leastKiB: 200, query: "group_by=window,principal,agent,model,operation",
		},
		"GET /v1/usage/budgets": {
			mostMiB: 6, leastKiB: 180, list: "counters", id: "id",
		},
		"GET /v1/webhooks/{webhook_id}/deliveries": {
			mostMiB: 96, leastKiB: 5700, list: "deliveries", id: "data.run_id",
		},
	}
}

func settingRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/webhooks/{webhook_id}":         {mostMiB: 2, leastKiB: 18},
		"POST /v1/webhooks/{webhook_id}:pause":  {mostMiB: 2, leastKiB: 18},
		"POST /v1/webhooks/{webhook_id}:resume": {mostMiB: 2, leastKiB: 18},
		"GET /v1/policy/rulesets/{policy_id}":   {mostMiB: 4, leastKiB: 150},
		"GET /v1/budgets/{budget_id}":           {mostMiB: 2},
		"GET /v1/files/{file_id}":               {mostMiB: 2},

		"GET /v1/webhooks": {
			mostMiB: 24, leastKiB: 950, list: "webhooks", id: "webhook_id", onePage: true,
		},
		"POST /v1/webhooks/{webhook_id}:plan": {
			mostMiB: 2, leastKiB: 18, body: `{"webhook":{"url":"https://example.com/"}}`,
		},
		"GET /v1/policy/rulesets": {
			mostMiB: 80, leastKiB: 3700, list: "rulesets", id: "policy_id",
		},
		"POST /v1/policy/rulesets/{policy_id}:plan": {
			mostMiB: 6, leastKiB: 150, body: `{"ruleset":{"redact":["email"]}}`,
		},
		"GET /v1/budgets": {
			mostMiB: 2, leastKiB: 49, list: "budgets", id: "budget_id", onePage: true,
		},
		"GET /v1/files": {
			mostMiB: 6, leastKiB: 210, list: "files", id: "file_id",
		},
	}
}

func toolServerRows() map[string]contentRow {
	return map[string]contentRow{
		"POST /v1/tools/{tool_id}:refresh": {mostMiB: 12, leastKiB: 220},

		"GET /v1/tool-logins": {
			mostMiB: form.Pick[uint64](2, 568), leastKiB: 74,
			list: "logins", id: "tool_id", stored: "servers", onePage: true,
		},
		"GET /v1/tools/{tool_id}/logins": {
			mostMiB: 40, leastKiB: 1900, list: "logins", id: "principal_id",
		},
		"POST /v1/tools:fetch": {
			mostMiB: form.Pick[uint64](16, 552), leastKiB: 590, body: fetchCalls,
		},
	}
}

func tenantRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/admin/tenants/{id}":          {mostMiB: 6, leastKiB: 250},
		"GET /v1/admin/tenants/{id}/quotas":   {mostMiB: 2},
		"POST /v1/admin/tenants/{id}:disable": {mostMiB: 10, leastKiB: 250},
		"POST /v1/admin/tenants/{id}:enable":  {mostMiB: 10, leastKiB: 250},
		"GET /v1/admin/issuers/{issuer_id}":   {mostMiB: 6, leastKiB: 280},
		"GET /v1/sign-ins":                    {mostMiB: form.Pick[uint64](24, 72), leastKiB: 1200},
		"GET /v1/admin/audit/retention":       {mostMiB: 2},

		"GET /v1/admin/tenants": {
			mostMiB: 88, leastKiB: 3800, list: "tenants", id: "tenant_id",
		},
		"PATCH /v1/admin/tenants/{id}": {
			mostMiB: 10, leastKiB: 250, body: `{"tenant_update":{"name":"m"}}`,
		},
		"GET /v1/admin/tenant-deletions": {
			mostMiB: 4, leastKiB: 110, list: "tenant_deletions", id: "tenant_id",
		},
		"GET /v1/admin/tenants/{id}/keys": {
			mostMiB: 72, leastKiB: 3600,
			list: "keys", id: "key_id", path: "/v1/admin/tenants/tnt_b/keys", query: "principal_id=usr_member",
		},
		"POST /v1/admin/tenants/{id}/keys/{key_id}:rotate": {
			mostMiB: 4, leastKiB: 45, path: "/v1/admin/tenants/tnt_b/keys/{key_id}:rotate",
		},
		"GET /v1/whoami": {
			mostMiB: 2, leastKiB: 45, from: fromMember,
		},
		"GET /v1/admin/issuers": {
			mostMiB: 56, leastKiB: 3700, list: "issuers", id: "issuer_id",
		},
	}
}

func modelRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/admin/backends/{name}": {mostMiB: 8, leastKiB: 370},
		"GET /v1/admin/prices":          {mostMiB: 16, leastKiB: 580},
		"GET /v1/models/{model_id}":     {mostMiB: 2},

		"GET /v1/admin/backends": {
			mostMiB: 10, leastKiB: 9, list: "backends", id: "name", onePage: true,
		},
		"PUT /v1/admin/backends/{name}": {
			mostMiB: 24, leastKiB: 150, body: "{backend}",
		},
		"GET /v1/admin/tiers": {
			mostMiB: 2, leastKiB: 54, list: "tiers", id: "tier", onePage: true,
		},
	}
}

func clusterRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/admin/cluster":                             {mostMiB: 4, leastKiB: 120},
		"GET /v1/admin/cluster/secrets":                     {mostMiB: 72, leastKiB: 3000},
		"POST /v1/admin/cluster:finalize":                   {mostMiB: 4, leastKiB: 110},
		"POST /v1/admin/cluster:retire-ca":                  {mostMiB: 4, leastKiB: 110},
		"POST /v1/admin/cluster:rotate-ca":                  {mostMiB: 4, leastKiB: 110},
		"POST /v1/admin/cluster:rotate-gossip-key":          {mostMiB: 4, leastKiB: 110},
		"POST /v1/admin/cluster/members/{stack_id}:drain":   {mostMiB: 2},
		"POST /v1/admin/cluster/members/{stack_id}:undrain": {mostMiB: 2},
		"GET /v1/admin/backup-targets/{name}":               {mostMiB: 2},
		"POST /v1/admin/backup-targets/{name}:run":          {mostMiB: 2},
		"GET /v1/admin/file-bucket":                         {mostMiB: 2, leastKiB: 1},
		"POST /v1/admin/file-bucket:move":                   {mostMiB: 2, leastKiB: 1},
		"GET /v1/peer/info":                                 {mostMiB: 2},
		"GET /v1/federation/peer":                           {mostMiB: 2},

		"GET /v1/admin/cluster/join-secrets": {
			mostMiB: 24, leastKiB: 1100, list: "join_secrets", id: "secret_id", onePage: true,
		},
		"POST /v1/admin/cluster:transfer-leader": {
			mostMiB: 4, leastKiB: 110, body: "{}",
		},
		"GET /v1/admin/backup-targets": {
			mostMiB: 2, leastKiB: 32, list: "backup_targets", id: "name", onePage: true,
		},
	}
}

func peeringRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/federation/peers/{stack_id}":                {mostMiB: 4, leastKiB: 210},
		"GET /v1/federation/peers/{organization}/{stack_id}": {mostMiB: 4, leastKiB: 210},
		"GET /v1/federation/peerings/{peering_id}":           {mostMiB: 4, leastKiB: 100},
		"POST /v1/federation/peerings/{peering_id}:resume":   {mostMiB: 4, leastKiB: 100},
		"POST /v1/federation/peerings/{peering_id}:suspend":  {mostMiB: 4, leastKiB: 100},

		"GET /v1/federation/peers": {
			mostMiB: 64, leastKiB: 3600, list: "peers", id: "stack_id",
		},
		"GET /v1/federation/peerings": {
			mostMiB: 64, leastKiB: 3700, list: "peerings", id: "peering_id",
		},
		"POST /v1/federation/peerings/{peering_id}:introduce": {
			mostMiB: 4, leastKiB: 100, body: `{"me":false}`,
		},
		"POST /v1/federation/peerings/{peering_id}:reattach": {
			mostMiB: 4, leastKiB: 100, body: `{"cluster_id":"clu_new","unseen":true}`,
		},
		"PUT /v1/federation/peerings/{peering_id}/addresses": {
			mostMiB: 4, leastKiB: 100, body: `{"addresses":["127.0.0.1:1"]}`,
		},
		"PUT /v1/federation/peerings/{peering_id}/ca": {
			mostMiB: 4, leastKiB: 100, body: `{"bundle":{bundle}}`,
		},
		"PUT /v1/federation/peerings/{peering_id}/exports": {
			mostMiB: 4, leastKiB: 54, body: `{"exports":[]}`,
		},
		"GET /v1/admin/audit": {
			mostMiB: 96, leastKiB: 3300, list: "records", id: "sequence", query: "tenant_id=platform",
		},
	}
}

func offerRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/federation/offers/{offer_id}":                         {mostMiB: 6},
		"GET /v1/federation/grants/{organization}/{partner_tenant_id}": {mostMiB: form.Pick[uint64](16, 280), leastKiB: 3},

		"GET /v1/federation/offers": {
			mostMiB: form.Pick[uint64](24, 392), leastKiB: 280, list: "offers", id: "offer_id", query: "health=true",
		},
		"POST /v1/federation/offers": {
			mostMiB: form.Pick[uint64](4, 320), leastKiB: 4,
			body: `{"offer":{"agent_id":"{agent_id}","customer_id":"tnt_c"}}`,
		},
		"GET /v1/federation/grants": {
			mostMiB: form.Pick[uint64](32, 296), leastKiB: 130, list: "grants", id: "grant_id",
		},
		"POST /v1/federation/grants/{organization}/{partner_tenant_id}:plan": {
			mostMiB: form.Pick[uint64](16, 288), leastKiB: 9, query: "prune=true", body: `{"grant":{}}`,
		},
		"GET /v1/federation/catalog": {
			mostMiB: form.Pick[uint64](16, 440), leastKiB: 100,
			list: "entries", id: "agent_id", stored: "sold", onePage: true, from: fromCustomer,
		},
		"GET /v1/federation/catalog/{organization}/{agent_id}": {
			mostMiB: form.Pick[uint64](8, 208), leastKiB: 110,
			path: "/v1/federation/catalog/acme/{agent_id}", from: fromCustomer,
		},
		"POST /v1/federation/catalog/{organization}/{agent_id}:use": {
			mostMiB: form.Pick[uint64](12, 216), leastKiB: 230,
			path: "/v1/federation/catalog/acme/{agent_id}:use", from: fromCustomer,
		},
		"GET /v1/peer/offers": {
			mostMiB: form.Pick[uint64](10, 384), leastKiB: 95,
			list: "offers", id: "agent_id", stored: "sold", onePage: true, query: "tenant_id=tnt_g", from: fromPeer,
		},
		"GET /v1/peer/capabilities": {
			mostMiB: form.Pick[uint64](8, 528), leastKiB: 10, from: fromPeer,
		},
	}
}

func routeRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/federation/routes/{route_id}": {mostMiB: 6, leastKiB: 410},
		"GET /v1/route-stats":                  {mostMiB: form.Pick[uint64](2, 12), leastKiB: 31},

		"GET /v1/federation/routes": {
			mostMiB: 72, leastKiB: 3700, list: "routes", id: "route_id",
		},
		"POST /v1/federation/routes/{route_id}:plan": {
			mostMiB: 12, leastKiB: 410, body: localRoute,
		},
		"POST /v1/federation/routes:explain": {
			mostMiB: 2, leastKiB: 1, body: `{"run_request":{"agent_id":"agt_{route_id}"}}`,
		},
		"PUT /v1/federation/routes/{route_id}": {
			mostMiB: 2, leastKiB: 7, body: localRoute,
		},
	}
}

func cardRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/peer/cards": {
			mostMiB: form.Pick[uint64](6, 48), leastKiB: 280, from: fromPeer,
		},
	}
}

func forwardedRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/federation/runs/{run_id}/files/{file_id}": {
			mostMiB: 32, leastKiB: 14000, from: fromPeer,
		},
		"POST /v1/federation/runs/{run_id}/calls/{tool_call_id}:resolve": {
			mostMiB: 6, leastKiB: 190,
			path: "/v1/federation/runs/{waiting_id}/calls/{tool_call_id}:resolve", body: denyCall, from: fromPeer,
		},
	}
}

func ledgerRows() map[string]contentRow {
	return map[string]contentRow{
		"GET /v1/federation/statements": {mostMiB: 24, leastKiB: 440},
		"GET /v1/runs/{run_id}/receipt": {mostMiB: 2, leastKiB: 3},

		"GET /v1/federation/peerings/{peering_id}/statements": {
			mostMiB: 24, leastKiB: 440, query: "manifest=true",
		},
		"GET /v1/federation/peerings/{peering_id}/pages": {
			mostMiB: 32, leastKiB: 1200, query: "ledger_id={ledger_id}&limit=500",
		},
		"GET /v1/federation/receipts": {
			mostMiB: 72, leastKiB: 2000, list: "receipts", id: "receipt.run_id",
		},
		"POST /v1/federation/ledger:sync": {
			mostMiB: 32, leastKiB: 1200, body: "{sync}", from: fromPeer,
		},
	}
}
