package api_test

import (
	"encoding/json"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/schedule"
	"github.com/nexixai/agentos/api"
	"github.com/nexixai/agentos/backup"
	"github.com/nexixai/agentos/model/backend"
	"github.com/nexixai/agentos/tenancy"
	"github.com/nexixai/agentos/tenancy/budget"
	"github.com/nexixai/agentos/tenancy/oidc"
	"github.com/nexixai/agentos/tests/fake/s3server"
	"github.com/nexixai/agentos/tests/fake/vendors"
	"github.com/nexixai/agentos/tests/ports"
)

// sample is a request for one route that succeeds.
type sample struct {
	status int
	// viewer says what the role platform_viewer may do. Every route that needs a credential must choose.
	viewer viewerRight
	body   string // "" for a route that takes none
	// foreign is the parameter that names another tenant's object, if the route can be used to look for one.
	foreign string
}

type viewerRight int

const (
	closed viewerRight = iota + 1
	// reads is for a route that changes nothing, spends nothing, and shows no content, instruction or secret.
	reads
)

const chat = `{"model":"builtin/echo-1","messages":[{"role":"user","content":"x"}]}`

// samples contains one request for every route; a route without one fails the test.
var samples = map[string]sample{
	"GET /healthz":                              {status: 200},
	"GET /readyz":                               {status: 200},
	"GET /v1/health":                            {status: 200},
	"GET /stack-b/v1/health":                    {status: 200},
	"GET /v1/federation/health":                 {status: 200},
	"GET /openapi/{name}.yaml":                  {status: 200},
	"GET /docs/":                                {status: 200},
	"GET /v1/run-trends":                        {status: 200, viewer: reads},
	"GET /v1/cluster-activity":                  {status: 200, viewer: reads},
	"GET /v1/route-stats":                       {status: 200, viewer: reads},
	"GET /v1/run-stats":                         {status: 200, viewer: reads},
	"GET /v1/runs":                              {status: 200, viewer: closed},
	"GET /v1/agents":                            {status: 200, viewer: closed},
	"GET /v1/tools":                             {status: 200, viewer: closed},
	"GET /v1/models":                            {status: 200, viewer: closed},
	"GET /v1/models/{model_id}":                 {status: 200, viewer: closed},
	"GET /v1/usage":                             {status: 200, viewer: reads},
	"GET /v1/policy/rulesets":                   {status: 200, viewer: closed},
	"GET /v1/federation/peers":                  {status: 200, viewer: reads},
	"GET /v1/federation/peers/{stack_id}":       {status: 200, viewer: reads},
	"POST /v1/federation/peers/{stack_id}:ping": {status: 200, viewer: reads},

	"POST /v1/federation/peerings/{peering_id}:check":          {status: 200, viewer: reads},
	"GET /v1/federation/peers/{organization}/{stack_id}":       {status: 200, viewer: reads},
	"POST /v1/federation/peers/{organization}/{stack_id}:ping": {status: 200, viewer: reads},

	"GET /v1/peer/info":                                 {status: 200, viewer: reads},
	"GET /v1/federation/peer":                           {status: 200, viewer: reads},
	"GET /v1/peer/capabilities":                         {status: 200, viewer: reads},
	"GET /v1/admin/tenants":                             {status: 200, viewer: reads},
	"GET /v1/admin/tenant-deletions":                    {status: 200, viewer: reads},
	"GET /v1/admin/tenants/{id}/export":                 {status: 200, viewer: closed, foreign: "id"},
	"DELETE /v1/admin/tenants/{id}":                     {status: 409, viewer: closed, foreign: "id"}, // nobody deletes the tenant of their own key
	"GET /v1/admin/audit":                               {status: 200, viewer: reads},
	"GET /v1/admin/audit/retention":                     {status: 200, viewer: reads},
	"PUT /v1/admin/audit/retention":                     {status: 200, viewer: closed, body: `{"audit_retention":{"retention_ms":86400000}}`},
	"GET /v1/sign-ins":                                  {status: 200},
	"GET /v1/whoami":                                    {status: 200, viewer: reads},
	"GET /v1/admin/issuers":                             {status: 200, viewer: reads},
	"POST /v1/admin/issuers:explain":                    {status: 200, viewer: closed, body: `{"token":"a.b.c"}`},
	"GET /v1/admin/issuers/{issuer_id}":                 {status: 200, viewer: reads},
	"PUT /v1/admin/issuers/{issuer_id}":                 {status: 200, viewer: closed, body: issuerBody},
	"DELETE /v1/admin/issuers/{issuer_id}":              {status: 204, viewer: closed},
	"GET /v1/admin/cluster":                             {status: 200, viewer: reads},
	"POST /v1/admin/cluster:rotate-gossip-key":          {status: 200, viewer: closed},
	"POST /v1/admin/cluster:rotate-ca":                  {status: 200, viewer: closed},
	"POST /v1/admin/cluster:retire-ca":                  {status: 200, viewer: closed},
	"POST /v1/admin/cluster:finalize":                   {status: 200, viewer: closed},
	"POST /v1/admin/backup":                             {status: 200, viewer: closed},
	"GET /v1/admin/file-bucket":                         {status: 200, viewer: reads},
	"PUT /v1/admin/file-bucket":                         {status: 200, viewer: closed, body: s3server.Settings("https://s3.invalid")},
	"DELETE /v1/admin/file-bucket":                      {status: 204, viewer: closed},
	"POST /v1/admin/file-bucket:prune":                  {status: 200, viewer: closed, body: `{"older_than_seconds":0}`},
	"POST /v1/admin/postgres-copy:retry":                {status: 200, viewer: closed},
	"POST /v1/admin/postgres-copy:release":              {status: 200, viewer: closed, body: `{"runs":"refused"}`},
	"POST /v1/admin/file-bucket:move":                   {status: 200, viewer: closed},
	"GET /v1/admin/backup-targets":                      {status: 200, viewer: reads},
	"GET /v1/admin/backup-targets/{name}":               {status: 200, viewer: reads},
	"PUT /v1/admin/backup-targets/{name}":               {status: 200, viewer: closed, body: `{"backup_target":{"directory":"/mnt/backups"}}`},
	"DELETE /v1/admin/backup-targets/{name}":            {status: 204, viewer: closed},
	"POST /v1/admin/backup-targets/{name}:run":          {status: 202, viewer: closed},
	"GET /v1/admin/backends":                            {status: 200, viewer: reads},
	"GET /v1/admin/backends/{name}":                     {status: 200, viewer: reads},
	"PUT /v1/admin/backends/{name}":                     {status: 200, viewer: closed, body: `{"backend":{"kind":"vllm","url":"SERVER","key":"KEY"}}`},
	"DELETE /v1/admin/backends/{name}":                  {status: 204, viewer: closed},
	"POST /v1/admin/backends/{name}:test":               {status: 200, viewer: closed, body: `{"model":"Qwen/Qwen3-8B"}`},
	"GET /v1/admin/tiers":                               {status: 200, viewer: reads},
	"PUT /v1/admin/tiers/{tier}":                        {status: 200, viewer: closed, body: `{"tier":{"models":["builtin/echo-1"]}}`},
	"DELETE /v1/admin/tiers/{tier}":                     {status: 204, viewer: closed},
	"GET /v1/admin/prices":                              {status: 200, viewer: reads},
	"GET /v1/runs/{run_id}":                             {status: 200, viewer: closed, foreign: "run_id"},
	"GET /v1/runs/{run_id}/context":                     {status: 200, viewer: closed, foreign: "run_id"},
	"DELETE /v1/conversations/{conversation_id}":        {status: 409, viewer: closed, foreign: "conversation_id"}, // its run has not ended
	"POST /v1/run-deletions":                            {status: 200, viewer: closed, body: `{"deletion":{"user_id":"ann"}}`},
	"GET /v1/run-deletions":                             {status: 200, viewer: closed},
	"GET /v1/agents/{agent_id}":                         {status: 200, viewer: closed, foreign: "agent_id"},
	"GET /v1/tools/{tool_id}":                           {status: 200, viewer: closed, foreign: "tool_id"},
	"GET /v1/memory/{ns}/{key}":                         {status: 200, viewer: closed, foreign: "key"},
	"GET /v1/runs/{run_id}/events":                      {status: 200, viewer: closed, foreign: "run_id"},
	"GET /v1/runs/{run_id}/receipt":                     {status: 404, viewer: closed, foreign: "run_id"}, // a local run has none
	"GET /v1/policy/rulesets/{policy_id}":               {status: 200, viewer: closed, foreign: "policy_id"},
	"GET /v1/federation/peer/capabilities":              {status: 200, viewer: reads},
	"GET /v1/admin/tenants/{id}":                        {status: 200, viewer: reads, foreign: "id"},
	"GET /v1/admin/tenants/{id}/quotas":                 {status: 200, viewer: reads, foreign: "id"},
	"GET /v1/admin/tenants/{id}/keys":                   {status: 200, viewer: reads, foreign: "id"},
	"POST /v1/runs/{run_id}:cancel":                     {status: 200, viewer: closed, foreign: "run_id"},
	"POST /v1/agents/{agent_id}/runs":                   {status: 201, viewer: closed, body: `{"input":{"type":"text","text":"x"}}`, foreign: "agent_id"},
	"PUT /v1/agents/{agent_id}":                         {status: 200, viewer: closed, body: `{"agent":{"name":"n","model_ref":"tier:fast"}}`},
	"POST /v1/tools/{tool_id}:refresh":                  {status: 409, viewer: closed, foreign: "tool_id"},
	"POST /v1/tools/{tool_id}:check":                    {status: 409, viewer: closed, foreign: "tool_id"},
	"POST /v1/tools/{tool_id}:login":                    {status: 409, viewer: closed, foreign: "tool_id", body: `{"login":{}}`},
	"POST /v1/tools/{tool_id}:complete-login":           {status: 409, viewer: closed, foreign: "tool_id", body: `{"login":{}}`},
	"POST /v1/tools/{tool_id}:logout":                   {status: 409, viewer: closed, foreign: "tool_id"},
	"GET /v1/tools/{tool_id}/logins":                    {status: 409, viewer: closed, foreign: "tool_id"},
	"GET /v1/tool-logins":                               {status: 200, viewer: closed},
	"POST /v1/tools:fetch":                              {status: 200, viewer: closed, body: `{"fetch":{"worker_id":"wrk_a","queue":"office"}}`},
	"GET /v1/agents/{agent_id}/revisions":               {status: 200, viewer: closed, foreign: "agent_id"},
	"POST /v1/agents/{agent_id}:plan":                   {status: 200, viewer: closed, body: `{"agent":{"name":"n"}}`},
	"POST /v1/agents/{agent_id}:try":                    {status: 201, viewer: closed, body: `{"agent":{},"run_request":{"input":{"type":"text","text":"x"}}}`},
	"POST /v1/runs/{run_id}:resume":                     {status: 409, viewer: closed, foreign: "run_id"}, // it has not ended
	"POST /v1/runs/{run_id}:replay":                     {status: 409, viewer: closed, foreign: "run_id"}, // it has not ended
	"POST /v1/tools/{tool_id}:plan":                     {status: 200, viewer: closed, body: `{"tool":{"kind":"http","config":{"url":"https://example.com/"}}}`},
	"POST /v1/policy/rulesets/{policy_id}:plan":         {status: 200, viewer: closed, body: `{"ruleset":{"redact":["email"]}}`},
	"POST /v1/federation/routes/{route_id}:plan":        {status: 200, viewer: closed, body: `{"route":{"targets":[{"local":true}]}}`},
	"POST /v1/schedules/{schedule_id}:plan":             {status: 200, viewer: closed, body: daily},
	"POST /v1/webhooks/{webhook_id}:plan":               {status: 200, viewer: closed, body: `{"webhook":{"url":"https://example.com/hook"}}`},
	"POST /v1/agents/{agent_id}:revert":                 {status: 200, viewer: closed, body: `{"revert":{"revision":1}}`, foreign: "agent_id"},
	"PUT /v1/tools/{tool_id}":                           {status: 200, viewer: closed, body: `{"tool":{"kind":"http","config":{"url":"https://example.com/"}}}`},
	"PUT /v1/memory/{ns}/{key}":                         {status: 200, viewer: closed, body: `{"value":1}`},
	"PUT /v1/policy/rulesets/{policy_id}":               {status: 200, viewer: closed, body: `{"ruleset":{"redact":["email"]}}`},
	"DELETE /v1/agents/{agent_id}":                      {status: 204, viewer: closed, foreign: "agent_id"},
	"DELETE /v1/tools/{tool_id}":                        {status: 204, viewer: closed, foreign: "tool_id"},
	"DELETE /v1/memory/{ns}/{key}":                      {status: 204, viewer: closed, foreign: "key"},
	"DELETE /v1/policy/rulesets/{policy_id}":            {status: 204, viewer: closed, foreign: "policy_id"},
	"GET /v1/memory/{ns}":                               {status: 200, viewer: closed},
	"POST /v1/memory/{ns}:batch":                        {status: 200, viewer: closed, body: `{"changes":[{"key":"k","value":1}]}`},
	"GET /v1/memory/{ns}:status":                        {status: 200, viewer: closed},
	"POST /v1/memory/{ns}:search":                       {status: 200, viewer: closed, body: `{"query":"note"}`},
	"POST /v1/chat/completions":                         {status: 200, viewer: closed, body: chat},
	"POST /v1/embeddings":                               {status: 200, viewer: closed, body: `{"model":"builtin/hash-embed-1","input":"x"}`},
	"POST /v1/messages":                                 {status: 200, viewer: closed, body: messagesBody},
	"POST /v1/messages/count_tokens":                    {status: 200, viewer: closed, body: messagesBody},
	"POST /v1/models:invoke":                            {status: 200, viewer: closed, body: `{"request":{"operation":"chat","input":{"messages":[{"role":"user","content":"x"}]}}}`},
	"POST /v1/models:explain":                           {status: 200, viewer: closed, body: `{"request":{"operation":"embed","model_ref":"builtin/hash-embed-1","input":{"texts":["x"]}}}`},
	"POST /v1/policy/check":                             {status: 200, viewer: closed, body: `{"policy_check":{"content":{"type":"text","text":"x"}}}`},
	"POST /v1/policy:check":                             {status: 200, viewer: closed, body: `{"policy_check":{"content":{"type":"text","text":"x"}}}`},
	"POST /v1/admin/tenants":                            {status: 201, viewer: closed, body: `{"tenant_create":{"name":"n"}}`},
	"PATCH /v1/admin/tenants/{id}":                      {status: 200, viewer: closed, body: `{"tenant_update":{"name":"n"}}`, foreign: "id"},
	"POST /v1/admin/tenants/{id}:enable":                {status: 200, viewer: closed, foreign: "id"},
	"POST /v1/admin/tenants/{id}:disable":               {status: 200, viewer: closed, foreign: "id"},
	"PUT /v1/admin/tenants/{id}/quotas":                 {status: 200, viewer: closed, body: `{"quota_config":{}}`, foreign: "id"},
	"POST /v1/admin/tenants/{id}/keys":                  {status: 201, viewer: closed, body: `{"principal_id":"svc_a"}`, foreign: "id"},
	"POST /v1/admin/tenants/{id}/keys/{key_id}:rotate":  {status: 200, viewer: closed, foreign: "id"},
	"DELETE /v1/admin/tenants/{id}/keys/{key_id}":       {status: 204, viewer: closed, foreign: "id"},
	"PUT /v1/admin/prices":                              {status: 200, viewer: closed, body: `{"prices":{"default":{"input_usd_per_million":1,"output_usd_per_million":1}}}`},
	"POST /v1/admin/cluster:transfer-leader":            {status: 200, viewer: closed, body: `{}`},
	"POST /v1/admin/cluster/members/{stack_id}:drain":   {status: 200, viewer: closed},
	"POST /v1/admin/cluster/members/{stack_id}:undrain": {status: 200, viewer: closed},
	"DELETE /v1/admin/cluster/members/{stack_id}":       {status: 204, viewer: closed},
	"POST /v1/admin/cluster/join-tokens":                {status: 201, viewer: closed},
	"POST /v1/admin/cluster/join-secrets":               {status: 201, viewer: closed, body: `{"nodes":["stk_a"]}`},
	"GET /v1/admin/cluster/secrets":                     {status: 200, viewer: reads},
	"GET /v1/admin/cluster/join-secrets":                {status: 200, viewer: reads},
	"DELETE /v1/admin/cluster/join-secrets/{secret_id}": {status: 204, viewer: closed},
	"POST /v1/federation/runs:forward":                  {status: 200, viewer: closed, body: `{"forward":{"run_request":{"agent_id":"agt_a","input":{"type":"text","text":"x"}}}}`},
	"POST /v1/federation/events:ingest":                 {status: 400, viewer: closed, body: `{"events":[],"ingest":{"source_stack_id":"stk_a"}}`},
	"GET /v1/federation/runs/{run_id}":                  {status: 200, viewer: closed, foreign: "run_id"},
	"GET /v1/federation/runs/{run_id}/events":           {status: 200, viewer: closed, foreign: "run_id"},
	"POST /v1/federation/runs/{run_id}:cancel":          {status: 200, viewer: closed, foreign: "run_id"},
	"GET /v1/federation/routes":                         {status: 200, viewer: reads},
	"GET /v1/federation/routes/{route_id}":              {status: 200, viewer: reads, foreign: "route_id"},
	"PUT /v1/federation/routes/{route_id}":              {status: 200, viewer: closed, body: `{"route":{"targets":[{"local":true}]}}`},
	"DELETE /v1/federation/routes/{route_id}":           {status: 204, viewer: closed, foreign: "route_id"},
	"POST /v1/federation/routes:explain":                {status: 200, viewer: reads, body: `{"run_request":{"agent_id":"agt_a"}}`},
	"POST /v1/federation/peerings":                      {status: 201, viewer: closed, body: `{}`},
	"GET /v1/federation/peerings":                       {status: 200, viewer: reads},
	"GET /v1/federation/peerings/{peering_id}":          {status: 200, viewer: reads},
	"DELETE /v1/federation/peerings/{peering_id}":       {status: 204, viewer: closed},
	"POST /v1/federation/peerings/{peering_id}:suspend": {status: 409, viewer: closed}, // nobody has accepted it
	"POST /v1/federation/peerings/{peering_id}:resume":  {status: 409, viewer: closed},
	"PUT /v1/federation/peerings/{peering_id}/exports":  {status: 200, viewer: closed, body: `{"exports":[]}`},

	"GET /.well-known/agent-card.json":                {status: 404}, // nobody is named
	"GET /a2a/{agent_id}/.well-known/agent-card.json": {status: 200, viewer: closed, foreign: "agent_id"},
	"POST /a2a/{agent_id}":                            {status: 200, viewer: closed, body: `{"jsonrpc":"2.0","id":1,"method":"GetTask","params":{"id":"run_x"}}`, foreign: "agent_id"},

	"GET /.well-known/oauth-protected-resource/mcp":               {status: 404}, // no issuer has mcp
	"GET /a2a/{tenant_id}/{agent_id}/.well-known/agent-card.json": {status: 404}, // it isn't public

	"GET /a2a/{tenant_id}/{agent_id}:whole/.well-known/agent-card.json": {status: 404},
	"GET /a2a/{agent_id}:whole/.well-known/agent-card.json":             {status: 200, viewer: closed, foreign: "agent_id"},
	"POST /a2a/{agent_id}:whole": {
		status: 200, viewer: closed, body: `{"jsonrpc":"2.0","id":1,"method":"GetTask","params":{"id":"run_x"}}`, foreign: "agent_id",
	},

	"POST /mcp": {status: 200, viewer: closed, body: `{"jsonrpc":"2.0","id":1,"method":"tools/list"}`},

	"GET /v1/schedules":                        {status: 200, viewer: closed},
	"GET /v1/schedules/{schedule_id}":          {status: 200, viewer: closed, foreign: "schedule_id"},
	"PUT /v1/schedules/{schedule_id}":          {status: 200, viewer: closed, body: daily},
	"DELETE /v1/schedules/{schedule_id}":       {status: 204, viewer: closed, foreign: "schedule_id"},
	"POST /v1/schedules/{schedule_id}:pause":   {status: 200, viewer: closed, foreign: "schedule_id"},
	"POST /v1/schedules/{schedule_id}:resume":  {status: 200, viewer: closed, foreign: "schedule_id"},
	"POST /v1/schedules/{schedule_id}:trigger": {status: 201, viewer: closed, foreign: "schedule_id"},
	"POST /hooks/{tenant_id}/{schedule_id}":    {status: 401}, // it needs a trigger's secret

	"POST /v1/responses":                 {status: 200, viewer: closed, body: `{"model":"builtin/echo-1","input":"x"}`},
	"GET /v1/responses/{response_id}":    {status: 200, viewer: closed, foreign: "response_id"},
	"DELETE /v1/responses/{response_id}": {status: 200, viewer: closed, foreign: "response_id"},

	"POST /v1/files":                  {status: 400, viewer: closed}, // without a name
	"GET /v1/files":                   {status: 200, viewer: closed},
	"GET /v1/files/{file_id}":         {status: 200, viewer: closed, foreign: "file_id"},
	"GET /v1/files/{file_id}/content": {status: 200, viewer: closed, foreign: "file_id"},
	"DELETE /v1/files/{file_id}":      {status: 204, viewer: closed, foreign: "file_id"},
	"GET /v1/usage/budgets":           {status: 200, viewer: reads},
	"GET /v1/budgets":                 {status: 200, viewer: reads},
	"GET /v1/budgets/{budget_id}":     {status: 200, viewer: reads, foreign: "budget_id"},
	"PUT /v1/budgets/{budget_id}":     {status: 200, viewer: closed, body: `{"budget":{"per":"user","max_cost_usd":5,"window":"day"}}`},
	"DELETE /v1/budgets/{budget_id}":  {status: 204, viewer: closed, foreign: "budget_id"},

	"GET /v1/webhooks":                                                  {status: 200, viewer: closed},
	"GET /v1/webhooks/{webhook_id}":                                     {status: 200, viewer: closed, foreign: "webhook_id"},
	"PUT /v1/webhooks/{webhook_id}":                                     {status: 200, viewer: closed, body: `{"webhook":{"url":"https://example.com/hook"}}`},
	"DELETE /v1/webhooks/{webhook_id}":                                  {status: 204, viewer: closed, foreign: "webhook_id"},
	"POST /v1/webhooks/{webhook_id}:pause":                              {status: 200, viewer: closed, foreign: "webhook_id"},
	"POST /v1/webhooks/{webhook_id}:resume":                             {status: 200, viewer: closed, foreign: "webhook_id"},
	"GET /v1/webhooks/{webhook_id}/deliveries":                          {status: 200, viewer: closed, foreign: "webhook_id"},
	"POST /v1/webhooks/{webhook_id}/deliveries/{delivery_id}:redeliver": {status: 200, viewer: closed, foreign: "delivery_id"},

	"POST /v1/federation/offers":                                         {status: 404, viewer: closed, body: `{"offer":{"agent_id":"agt_a","organization":"globex"}}`}, // not paired
	"GET /v1/federation/grants":                                          {status: 200, viewer: reads},
	"GET /v1/federation/grants/{organization}/{partner_tenant_id}":       {status: 404, viewer: reads, foreign: "partner_tenant_id"},
	"PUT /v1/federation/grants/{organization}/{partner_tenant_id}":       {status: 409, viewer: closed, body: `{"grant":{}}`}, // not paired
	"POST /v1/federation/grants/{organization}/{partner_tenant_id}:plan": {status: 409, viewer: closed, body: `{"grant":{}}`},
	"DELETE /v1/federation/grants/{organization}/{partner_tenant_id}":    {status: 404, viewer: closed},

	"GET /v1/federation/offers":                                 {status: 200, viewer: reads},
	"GET /v1/federation/offers/{offer_id}":                      {status: 404, viewer: reads, foreign: "offer_id"},
	"DELETE /v1/federation/offers/{offer_id}":                   {status: 404, viewer: closed},
	"GET /v1/federation/catalog":                                {status: 200, viewer: reads},
	"GET /v1/federation/catalog/{organization}/{agent_id}":      {status: 404, viewer: reads, foreign: "agent_id"},
	"POST /v1/federation/catalog/{organization}/{agent_id}:use": {status: 404, viewer: closed, foreign: "agent_id"},

	"GET /v1/calls": {status: 200, viewer: closed},
	"POST /v1/runs/{run_id}/calls/{tool_call_id}:resolve": {status: 200, viewer: closed, body: `{"resolve":{"decision":"deny"}}`, foreign: "run_id"},

	"PUT /v1/federation/peerings/{peering_id}/addresses":   {status: 409, viewer: closed, body: `{"addresses":["a:1"]}`}, // nobody has accepted it
	"PUT /v1/federation/peerings/{peering_id}/adjustments": {status: 404, viewer: closed, body: `{"ledger_id":"ldg_1","page":1,"position":0,"amount":"0"}`},
	"GET /v1/federation/statements":                        {status: 200, viewer: reads},
	"GET /v1/federation/receipts":                          {status: 200, viewer: reads},
	"GET /v1/federation/peerings/{peering_id}/statements":  {status: 200, viewer: reads},
	"GET /v1/federation/peerings/{peering_id}/pages":       {status: 400, viewer: reads}, // without a ledger_id
	"PUT /v1/federation/peerings/{peering_id}/ca":          {status: 409, viewer: closed, body: `{"bundle":"-"}`},

	"POST /v1/federation/peerings/{peering_id}:introduce":        {status: 409, viewer: closed, body: `{"me":true}`},
	"POST /v1/federation/peering-requests":                       {status: 409, viewer: closed, body: `{"organization":"initech","via":"prg_a"}`},
	"POST /v1/federation/peering-requests/{organization}:accept": {status: 404, viewer: closed, body: `{"expect_fingerprint":"` + strings.Repeat("a", 64) + `"}`},
	"DELETE /v1/federation/peering-requests/{organization}":      {status: 404, viewer: closed},
	"POST /v1/federation/peerings/{peering_id}:reattach":         {status: 409, viewer: closed, body: `{"cluster_id":"clu_b"}`},
}

const daily = `{"schedule":{"run_request":{"agent_id":"agt_a","input":{"type":"text","text":"x"}},"cron":"0 8 * * *"}}`

// issuerBody is an issuer on a port of loopback where nothing listens.
var issuerBody = func() string {
	port, err := ports.Free(1)
	if err != nil {
		panic(err)
	}
	return `{"issuer":{"url":"http://127.0.0.1:` + strconv.Itoa(port) + `",` +
		`"audiences":["a"],"rules":[{"name":"all","claims":{"sub":["*"]},"tenant_id":"tnt_a","roles":["tenant_user"]}]}}`
}()

// params returns the names of the parameters in a template.
func params(template string) (names []string) {
	for rest := template; ; {
		_, after, ok := strings.Cut(rest, "{")
		if !ok {
			return names
		}
		name, tail, _ := strings.Cut(after, "}")
		names, rest = append(names, name), tail
	}
}

// eachRoute runs a test for each route, each in its own world, because routes change things.
func eachRoute(t *testing.T, test func(t *testing.T, w *world, r api.Route, s sample, fill func(key, value string) string)) {
	t.Helper()
	for _, r := range newWorld(t, nil).server.Routes() {
		name := r.Method + " " + r.Template
		t.Run(strings.ReplaceAll(name, "/", "|"), func(t *testing.T) {
			t.Parallel()
			s, ok := samples[name]
			if !ok {
				t.Fatalf("%s has no sample", name)
			}
			w := newWorld(t, nil)
			_, keyID := w.key("tnt_a", tenancy.RoleTenantUser)
			runID := w.create("/wait 10m", "cnv_a")
			if strings.HasSuffix(r.Template, "/runs/{run_id}/events") {
				_, _, _, err := w.runs.Service.Cancel(t.Context(), actor("tnt_a"), runID)
				w.must(err)
			}
			values := map[string]string{
				"run_id": runID, "agent_id": "agt_a", "tool_id": "tool.mine", "ns": "notes", "key": "k", "model_id": "builtin/echo-1",
				"policy_id": "pol_a", "id": "tnt_a", "key_id": keyID, "organization": "globex", "stack_id": "stk_a", "conversation_id": "cnv_a", "peering_id": "prg_a", "route_id": "rte_a",
				"name": "stack-a", "secret_id": "jsc_a", "offer_id": "ofr_a", "partner_tenant_id": "tnt_b", "tier": "fast", "tenant_id": "tnt_a",
			}
			if strings.Contains(r.Template, "/backends/") {
				s.body = w.connect(values["name"], s.body)
			}
			if strings.Contains(r.Template, "/issuers/") {
				var v struct{ Issuer oidc.Issuer }
				w.must(json.Unmarshal([]byte(issuerBody), &v))
				v.Issuer.ID, values["issuer_id"] = "work", "work"
				_, _, _, err := w.issuers.Put(t.Context(), actor("tnt_a"), v.Issuer)
				w.must(err)
			}
			if strings.Contains(r.Template, "/backup-targets/") {
				_, _, _, err := w.backups.Put(t.Context(), actor("tnt_a"), backup.Target{Name: values["name"], Directory: "/mnt/backups"})
				w.must(err)
			}
			if strings.Contains(r.Template, "/file-bucket") {
				s3 := backup.S3{Endpoint: "https://s3.invalid", Bucket: "files", Credentials: backup.FromEnvironment}
				_, _, err := w.bucket.Put(t.Context(), actor("tnt_a"), s3, 0)
				w.must(err)
			}
			if strings.Contains(r.Template, "/calls/") {
				values["run_id"], values["tool_call_id"] = w.waiting()
			}
			if strings.Contains(r.Template, "/schedules/") {
				var v struct{ Schedule schedule.Schedule }
				w.must(json.Unmarshal([]byte(daily), &v))
				v.Schedule.ID, values["schedule_id"] = "sch_a", "sch_a"
				_, _, _, err := w.schedules.Put(t.Context(), actor("tnt_a"), v.Schedule)
				w.must(err)
			}
			if strings.Contains(r.Template, "/files/") {
				f, _, _, err := w.files.Create(t.Context(), actor("tnt_a"), file.Upload{Name: "a.txt", Size: -1, Body: strings.NewReader("x")})
				w.must(err)
				values["file_id"] = f.ID
			}
			if strings.Contains(r.Template, "/responses/") {
				values["response_id"] = w.storedResponse()
			}
			if strings.Contains(r.Template, "/budgets/") {
				b := budget.Budget{BudgetID: "daily", TenantID: "tnt_a", Per: budget.User, MaxCostUSD: new(1.0), Window: "day"}
				_, _, _, err := w.budgets.Put(t.Context(), actor("tnt_a"), b)
				w.must(err)
				values["budget_id"] = b.BudgetID
			}
			if strings.Contains(r.Template, "/webhooks/") {
				values["webhook_id"], values["delivery_id"] = "whk_a", w.delivery()
			}
			test(t, w, r, s, func(param, value string) string {
				path := r.Template
				for name, v := range values {
					if name == param {
						v = value
					}
					path = strings.ReplaceAll(path, "{"+name+"}", v)
				}
				return path
			})
		})
	}
}

// connect connects a model server under a name, and returns body with its URL and its key.
func (w *world) connect(name, body string) string {
	w.t.Helper()
	server := vendors.Start(w.t, "vllm")
	_, _, err := w.backends.Connect(w.t.Context(), actor("tnt_a"), name, backend.Request{Kind: "vllm", URL: server.URL, Key: &server.Key}, nil)
	w.must(err)
	return strings.NewReplacer("SERVER", server.URL, "KEY", server.Key).Replace(body)
}

// Every route serves those who are allowed to use it, and rejects all others in the same way: 401 without a credential, 403
// without the scope.
//
// Requirements: T1, T3.
func TestRoutes_Rights(t *testing.T) {
	t.Parallel()
	eachRoute(t, func(t *testing.T, w *world, r api.Route, s sample, fill func(string, string) string) {
		q := request{method: r.Method, path: fill("", ""), body: s.body}
		if !r.Open {
			if a := w.refuse(401, "unauthorized", q); a.Header.Get("WWW-Authenticate") == "" {
				t.Error("401 without WWW-Authenticate")
			}
			q.key = "aos_" + strings.Repeat("A", 43)
			if a := w.refuse(401, "unauthorized", q); a.Header.Get("WWW-Authenticate") == "" {
				t.Error("401 without WWW-Authenticate")
			}
			q.key, _ = w.key("tnt_a", tenancy.RoleTenantAdmin, slices.DeleteFunc(tenancy.ScopesOf([]tenancy.Role{tenancy.RoleTenantAdmin}), func(s tenancy.Scope) bool { return s == r.Scope || s == r.Or })...)
			if r.Scope == "" { // every credential will do
				w.want(s.status, q)
			} else if w.refuse(403, "forbidden", q); len(w.refused) != 3 || w.refused[2].Principal != "usr_tenant_admin" || w.refused[2].Resource != r.Template {
				t.Errorf("audited %+v", w.refused)
			}
		}
		q.key, _ = w.key("tnt_a", tenancy.RolePlatformAdmin)
		if r.Open {
			q.key = ""
		}
		a := w.want(s.status, q)
		if tenantID := a.Header.Get("X-Tenant-Id"); (tenantID == "tnt_a") == r.Open {
			t.Errorf("X-Tenant-Id %q", tenantID)
		}
		if a.StatusCode == 204 && len(a.raw) > 0 {
			t.Errorf("204 with %q", a.raw)
		}
		if o := w.seen[len(w.seen)-1]; o.Template != r.Template || o.Method != r.Method || o.Status != s.status || (o.Code == "") != (s.status < 400) {
			t.Errorf("observed %+v", o)
		}
	})
}

// A viewer reads what the table says, about any tenant, and is told the missing scope of every other
// operation. The rights that it has in its own tenant don't reach another one.
//
// Requirements: T3.
func TestRoutes_Viewer(t *testing.T) {
	t.Parallel()
	eachRoute(t, func(t *testing.T, w *world, r api.Route, s sample, fill func(string, string) string) {
		if r.Open {
			return
		}
		if s.viewer == 0 || r.Viewers != (s.viewer == reads) {
			t.Fatal("the sample must say 'viewer: reads' if the route has .viewers(), and 'viewer: closed' otherwise")
		}

		q := request{method: r.Method, path: fill("", ""), body: s.body}
		q.key, _ = w.key("tnt_a", tenancy.RolePlatformViewer)
		foreign := q
		foreign.key, _ = w.key("tnt_b", tenancy.RolePlatformViewer)
		foreign.header = http.Header{"X-Tenant-Id": {"tnt_a"}}

		if s.viewer == reads {
			w.want(s.status, q)
			if got := w.want(s.status, foreign).Header.Get("X-Tenant-Id"); got != "tnt_a" {
				t.Errorf("X-Tenant-Id = %q, want tnt_a", got)
			}

			foreign.header = http.Header{"X-Tenant-Id": {"tnt_unknown"}}
			w.refuse(404, "not_found", foreign)
			return
		}

		for _, q := range []request{q, foreign} {
			if a := w.refuse(403, "forbidden", q); !strings.Contains(string(a.raw), "scope "+string(r.Scope)) {
				t.Errorf("got %s, want the missing scope %s", a.raw, r.Scope)
			}
		}

		foreign.key = w.keyOfRoles("tnt_b", tenancy.RolePlatformViewer, tenancy.RoleTenantAdmin)
		w.refuse(403, "forbidden", foreign)
	})
}

// The response for another tenant's object is the same as for one that doesn't exist: the same status, body and headers.
//
// Requirements: T2.
func TestRoutes_Foreign(t *testing.T) {
	t.Parallel()
	eachRoute(t, func(t *testing.T, w *world, r api.Route, s sample, fill func(string, string) string) {
		if strings.HasSuffix(r.Template, ":plan") || strings.HasSuffix(r.Template, ":try") {
			return // like a put, they name an object of the caller's tenant that need not exist
		}
		if s.foreign == "" {
			for _, name := range params(r.Template) {
				if name != "ns" && name != "model_id" && name != "stack_id" && name != "organization" && name != "peering_id" && name != "secret_id" && name != "offer_id" && name != "partner_tenant_id" && name != "issuer_id" && name != "name" && name != "tier" && r.Method != http.MethodPut && !r.Open {
					t.Errorf("nothing is said of whose {%s} may be asked for", name)
				}
			}
			return
		}
		bob, _ := w.key("tnt_b", tenancy.RoleTenantAdmin)
		const nobodys = "tool.nobodys" // valid as an id of any kind
		theirs := w.refuse(404, "not_found", request{method: r.Method, path: fill("", ""), body: s.body, key: bob})
		none := w.refuse(404, "not_found", request{method: r.Method, path: fill(s.foreign, nobodys), body: s.body, key: bob})
		if a, b := anonymous(theirs), anonymous(none); a != b {
			t.Errorf("another's: %s\nnobody's:  %s", a, b)
		}
		if s.status < 400 {
			alice, _ := w.key("tnt_a", tenancy.RolePlatformAdmin)
			w.want(s.status, request{method: r.Method, path: fill("", ""), body: s.body, key: alice})
		}
	})
}

// anonymous formats a response without the parts that differ from one request to the next.
func anonymous(a *answer) string {
	h := a.Header.Clone()
	id := h.Get("X-Correlation-Id")
	for _, name := range []string{"X-Correlation-Id", "X-Request-Id", "X-Agentos-Index"} {
		h.Set(name, "·")
	}
	var b strings.Builder
	_ = h.Write(&b)
	return b.String() + strings.ReplaceAll(string(a.raw), id, "·")
}
