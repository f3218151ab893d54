package console

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/api/resourcekind"
	"github.com/nexixai/agentos/web/console/internal/objectform"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

// agents, tools, models and policies are the kinds of objects that have pages.
var (
	agents = &objects{
		Title: "Agents", One: "agent", Page: "agents", plural: "agents", writes: "agents:write",
		kind:     resourcekind.Of("agent"),
		empty:    func() any { return new(client.Agent) },
		Explains: "An agent is a model with instructions and tools. A run is one execution of an agent.",
		Blank:    "{\n  \"model_ref\": \"tier:fast\",\n  \"instructions\": \"\",\n  \"tool_ids\": []\n}",
		line:     agentLine, page: showAgent,
	}
	tools = &objects{
		Title: "Tools", One: "tool", Page: "tools", plural: "tools", writes: "tools:write",
		kind:     resourcekind.Of("tool"),
		empty:    func() any { return new(client.Tool) },
		Explains: "A tool lets an agent call an HTTP service, a REST API, an MCP server or another agent, or search documents.",
		Blank:    objectform.NewTool("http"), fields: objectform.Tool,
		begin: func(q *request, _ string) string { return definition([]byte(objectform.NewTool(q.query("kind"))), nil) },
		line:  toolLine, beside: besideTool,
	}
	models = &objects{
		Title: "Models", One: "model", Page: "models", plural: "models", tries: "models:invoke",
		kind:     resourcekind.Kind{Noun: "model", Path: "/v1/models", IDField: "model_id"},
		Explains: "These are the models that you may use. A platform administrator can connect more models.",
		line:     modelLine, beside: besideModel, try: (*request).tryModel, Hint: "Enter a prompt",
	}
	policies = &objects{
		Title: "Rulesets", One: "ruleset", Page: "policies", plural: "rulesets", writes: "tenants:admin", tries: "policy:check",
		kind:     resourcekind.Of("ruleset"),
		empty:    func() any { return new(client.Ruleset) },
		Explains: "A ruleset defines which data is redacted and which text is blocked. You can choose a ruleset for each agent and route.",
		Blank:    "{\n  \"redact\": [\"email\", \"phone\", \"card\", \"iban\", \"ssn\", \"ip\", \"secret\"]\n}",
		fields:   objectform.Ruleset,
		line:     policyLine, try: (*request).tryPolicy, Hint: "Enter text to check",
		beside: besideRuleset, acts: map[string]action{"default": makeDefaultRuleset},
	}
)

func agentLine(raw json.RawMessage, _ client.NonRedactingRulesets) (objectLine, bool) {
	a := decoded[client.Agent](raw)
	l := objectLine{ID: a.ID, Name: cmp.Or(a.OfferName, a.Name), Gist: a.Description, Status: a.Status, Tags: some(a.ModelRef)}
	for _, h := range a.HostedBy {
		if at := "at " + h.Organization; !slices.Contains(l.Tags, at) {
			l.Tags = append(l.Tags, at)
		}
	}
	if n := len(a.ToolIDs); n > 0 {
		l.Tags = append(l.Tags, ui.Plural(n, "tool"))
	}
	return l, len(a.HostedBy) == 0
}

func toolLine(raw json.RawMessage, _ client.NonRedactingRulesets) (objectLine, bool) {
	t := decoded[client.Tool](raw)
	l := objectLine{ID: t.ID, Gist: t.Description, Tags: some(t.Kind)}
	if t.Approval == "always" {
		l.Tags = append(l.Tags, "needs approval")
	}
	if len(t.ApprovalRules()) > 0 {
		l.Tags = append(l.Tags, "approves some calls by a rule")
	}
	if n := len(t.Offers); n > 0 {
		l.Tags = append(l.Tags, "provides "+ui.Plural(n, "tool"))
	}
	return l, t.Kind != "builtin" && t.Server == ""
}

func modelLine(raw json.RawMessage, _ client.NonRedactingRulesets) (objectLine, bool) {
	m := decoded[client.Model](raw)
	l := objectLine{ID: m.ID, Tags: append(slices.Clone(m.Capabilities), m.Tiers...)}
	if m.ContextWindowTokens > 0 {
		l.Gist = "Context window: " + ui.Plural(m.ContextWindowTokens, "token")
	}
	if p := m.Price; p != nil {
		l.Price = dollars(p.Input) + " per million input tokens, " + dollars(p.Output) + " per million output tokens"
	}
	if m.Unpriced {
		l.Tags = append(l.Tags, "no price known")
	}
	return l, false
}

// besideModel hides the form for a prompt from a model that only embeds.
func besideModel(_ *request, v *objectView, raw json.RawMessage) error {
	if slices.Equal(decoded[client.Model](raw).Capabilities, []string{"embed"}) {
		v.Try = false
	}
	return nil
}

func policyLine(raw json.RawMessage, _ client.NonRedactingRulesets) (objectLine, bool) {
	p := decoded[client.Ruleset](raw)
	l := objectLine{ID: p.ID}
	if len(p.Redact) > 0 {
		l.Gist = "Redacts " + strings.Join(p.Redact, ", ") + "."
	}
	if n := len(p.Deny); n > 0 {
		l.Tags = append(l.Tags, "blocks "+ui.Plural(n, "pattern"))
	}
	if p.ReportOnly {
		l.Tags = append(l.Tags, "report only")
	}
	if p.Reversible {
		l.Tags = append(l.Tags, "reversible redaction")
	}
	builtIn := p.ID == defaultRuleset || p.ID == "pol_reversible" && p.CreatedAt == nil
	return l, !builtIn
}

// besideRuleset says whether a ruleset is the tenant's default. Only the admin API knows.
func besideRuleset(q *request, v *objectView, _ json.RawMessage) error {
	if !q.c.o.Operators {
		v.DefaultAt = q.c.o.AdminURL + ui.Path("policies", v.ID)
		return nil
	}

	if t, err := q.api.GetTenant(q.r.Context(), q.session.TenantID); err == nil { // the page is worth showing without it
		v.IsDefault = t.DefaultPolicyID == v.ID
		v.MayBeDefault = !v.IsDefault
	}
	return nil
}

func makeDefaultRuleset(q *request, policyID string) (string, error) {
	_, err := q.api.UpdateTenant(q.r.Context(), q.session.TenantID, client.TenantUpdate{DefaultPolicyID: client.Some(policyID)})
	return ui.Path("policies", policyID), err
}

// callers are the agents that can call a tool, by which it is tried.
type callers struct {
	ToolID string
	Agents []client.Agent
}

func besideTool(q *request, v *objectView, raw json.RawMessage) error {
	t := decoded[client.Tool](raw)
	if v.Tool = &t; !q.rights().May("runs:create") {
		return nil
	}
	agents, err := ui.All(q.r.Context(), q.api.Agents())
	if err != nil {
		return err
	}
	v.Callers = &callers{ToolID: t.ID}
	for _, a := range agents {
		if slices.ContainsFunc(a.ToolIDs, func(id string) bool {
			return id == t.ID || id == t.Server || slices.ContainsFunc(t.Offers, func(o client.OfferedTool) bool { return o.ID == id })
		}) {
			v.Callers.Agents = append(v.Callers.Agents, a)
		}
	}
	return nil
}

// tryModel sends one message to a model.
func (q *request) tryModel(modelID, text string) (*tried, error) {
	a, err := q.api.Chat(q.r.Context(), client.ChatRequest{Model: modelID, Messages: []client.Message{{Role: "user", Content: text}}})
	if err != nil {
		return nil, err
	}
	t := &tried{Status: "ok"}
	if len(a.Choices) > 0 {
		t.Text = a.Choices[0].Message.Content
	}
	if a.Usage != nil {
		t.Notes = append(t.Notes, ui.Plural(a.Usage.TotalTokens, "token"))
	}
	t.Notes = append(t.Notes, took(time.Duration(a.LatencyMS)*time.Millisecond))
	if a.PolicyOutcome != nil {
		t.Notes = append(t.Notes, a.PolicyOutcome.Reasons...)
	}
	return t, nil
}

// tryPolicy shows what a ruleset makes of a text.
func (q *request) tryPolicy(policyID, text string) (*tried, error) {
	r, err := q.api.CheckPolicy(q.r.Context(), text, policyID)
	if err != nil {
		return nil, err
	}
	t := &tried{Status: r.Decision, Notes: r.Reasons}
	if r.Decision == "blocked" {
		return t, nil
	}
	slices.SortFunc(r.Redactions, func(a, b client.Redaction) int { return a.Start - b.Start })
	var b strings.Builder
	at := 0
	for _, cut := range r.Redactions {
		if cut.Start < at || cut.End < cut.Start || cut.End > len(text) {
			continue
		}
		b.WriteString(text[at:cut.Start] + cut.Replacement)
		at = cut.End
	}
	t.Text = b.String() + text[at:]
	return t, nil
}

// issuers are the identity providers whose tokens the cluster accepts.
var issuers = &objects{
	Title: "Issuers", One: "issuer", Page: "issuers", plural: "issuers", writes: "platform:admin", tries: "platform:admin",
	kind: resourcekind.Kind{
		Noun: "issuer", Path: "/v1/admin/issuers", IDField: "issuer_id",
		ReadOnly: []string{"created_at", "updated_at"},
	},
	empty: func() any { return new(client.Issuer) },
	Explains: "An issuer is an identity provider, such as Keycloak. People and programs use its tokens in place of API keys. " +
		"The issuer’s rules assign a tenant and roles to each token.",
	Blank: "{\n  \"url\": \"https://keycloak.example.com/realms/work\",\n  \"audiences\": [\"agentos\"],\n  \"rules\": [\n" +
		"    {\n      \"name\": \"staff\",\n      \"claims\": {\"/realm_access/roles\": [\"agentos-user\"]},\n      \"tenant_id\": \"tnt_mine\",\n      \"roles\": [\"tenant_member\"],\n      \"agent_ids\": [\"agt_mine\"]\n    }\n  ]\n}",
	line: func(raw json.RawMessage, _ client.NonRedactingRulesets) (objectLine, bool) {
		i := decoded[client.Issuer](raw)
		l := objectLine{ID: i.ID, Gist: i.URL, Tags: []string{ui.Plural(len(i.Rules), "rule")}}
		if i.Login != nil && i.Login.ConsoleURL+i.Login.AdminConsoleURL != "" {
			l.Tags = append(l.Tags, "sign-in enabled")
		}
		return l, true
	},
	try: (*request).tryToken, Hint: "Paste a token to see its permissions", Secret: true,
}

// tryToken says what a token may do, and which rule decides it.
func (q *request) tryToken(_, token string) (*tried, error) {
	e, err := q.api.ExplainToken(q.r.Context(), strings.TrimSpace(token))
	if err != nil {
		return nil, err
	}
	t := &tried{Status: "denied", Text: e.Reason, Notes: some(e.IssuerID)}
	if e.Accepted && e.Auth != nil {
		t.Status, t.Text = "ok", fmt.Sprintf("The token acts as %s in %s, with the %s %s.",
			e.Auth.Principal.ID, e.Auth.TenantID, ui.Noun(len(e.Auth.Roles), "role"), strings.Join(e.Auth.Roles, ", "))
	}
	for _, r := range e.Rules {
		if r.Fits {
			t.Notes = append(t.Notes, "rule "+r.Rule)
			break
		}
		t.Text += "\nThe rule " + r.Rule + " doesn’t match: " + r.Reason
	}
	return t, nil
}
