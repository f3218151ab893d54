package nodetest_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/api/client"
)

// No tool acts on a placeholder, and none that isn't repeatable on an argument that is only a mark. The model
// reads why. In a new tenant, the tool gets the value.
//
// Requirements: B4.
func TestRedactedArguments(t *testing.T) {
	t.Parallel()
	s := startNewSeller(t)
	s.put(t, "tool.lookup", fmt.Sprintf(`"kind":"http","idempotent":true,"config":{"url":%q}`, s.tool.start(t, "{}")))

	const tools = `"tool_ids":["tool.bank","tool.lookup","tool.kv.put"]`
	s.put(t, "agt_new", tools)
	s.put(t, "agt_marks", tools+`,"policy_id":"pol_default"`)

	const iban = "DE89370400440532013000"
	for _, c := range []struct {
		agentID, call string
		// sent is part of what the tool gets, and refusal part of the error if it gets nothing.
		sent, refusal string
	}{
		{agentID: "agt_new", call: `tool.bank {"to":"` + iban + `"}`, sent: iban},
		{agentID: "agt_marks", call: `tool.bank {"to":"` + iban + `"}`, refusal: "pol_reversible"},
		{agentID: "agt_marks", call: `tool.bank {"mail":{"to":["` + annAddress + `"]}}`, refusal: "pol_reversible"},
		{agentID: "agt_marks", call: `tool.bank {"to":"[REDACTED]","note":"For ` + annAddress + `"}`, refusal: "pol_reversible"},
		{agentID: "agt_new", call: `tool.bank {"to":" [REDACTED:custom:case] "}`, refusal: "redaction mark"},
		{agentID: "agt_new", call: `tool.bank {"to":"[EMAIL_qhzkrwmtbxpa]"}`, refusal: "has a placeholder"},
		{agentID: "agt_new", call: `tool.bank {"to":"Ann <[EMAIL_qhzkrwmtbxpa]>"}`, refusal: "has a placeholder"},
		{agentID: "agt_new", call: `tool.bank {"to":"<email qhzkrwmtbxp>"}` + "\n[EMAIL_qhzkrwmtbxpa]", refusal: "can't be restored"},
		{agentID: "agt_new", call: `tool.lookup {"to":"[EMAIL_qhzkrwmtbxpa]"}`, refusal: "has a placeholder"},
		{agentID: "agt_new", call: `tool.kv.put {"key":"a","value":"Ask [EMAIL_qhzkrwmtbxpa]"}`, refusal: "has a placeholder"},

		{agentID: "agt_new", call: `tool.lookup {"query":"mail from [EMAIL_qhzkrwmtbxpa]"}`, sent: "[EMAIL_qhzkrwmtbxpa]"},
		{agentID: "agt_marks", call: `tool.bank {"text":"Write to ` + annAddress + `"}`, sent: "Write to [REDACTED:email]"},
		{agentID: "agt_marks", call: `tool.lookup {"to":"` + iban + `"}`, sent: "[REDACTED:iban]"},
		{agentID: "agt_marks", call: `tool.bank {"replacement":"[REDACTED]","state":"REDACTED"}`, sent: "[REDACTED]"},
		{agentID: "agt_new", call: `tool.bank {"kind":"EMAIL_verification","tag":"[URGENT]"}`, sent: "EMAIL_verification"},
	} {
		answer := s.ask(t, c.agentID, "/call "+c.call)

		got := s.tool.take()
		if !strings.Contains(got, c.sent) || (got == "") != (c.refusal != "") || !strings.Contains(answer, c.refusal) {
			t.Errorf("%s calls %s: the tool got %q and the model %s, want %q and %q", c.agentID, c.call, got, answer, c.sent, c.refusal)
		}
	}
}

// At a seller, such a call fails the run without a fee, and the buyer learns which type to send.
//
// Requirements: B4, P8.
func TestRedactedArguments_Seller(t *testing.T) {
	t.Parallel()
	s := startNewSeller(t)

	const arguments = `{"to":"` + annAddress + `"}`
	const call = "/call tool.bank " + arguments
	s.put(t, "tool.lookup", fmt.Sprintf(`"kind":"http","idempotent":true,"config":{"url":%q}`, s.tool.start(t, "{}")))
	result(0, s.acme.send(t, "PUT", "/v1/policy/rulesets/pol_no_email", `{"ruleset":{"redact":["iban","phone"]}}`))(t)

	for agentID, c := range map[string]struct{ members, journal, text string }{
		"agt_withheld": {s.members, "withheld", call},
		"agt_full":     {s.members, "full", call},
		"agt_parent":   {s.members, "withheld", `/call tool.clerk {"text":` + jsonOf(t, call) + `}`},
		"agt_lookup":   {`"tool_ids":["tool.lookup"]`, "withheld", "/call tool.lookup " + arguments},
		"agt_mail":     {s.members, "withheld", `/call tool.bank {"to":"Ann <` + annAddress + `>"}`},
		"agt_tool":     {`"only_tool":"tool.bank"`, "withheld", arguments},
	} {
		t.Run(agentID, func(t *testing.T) {
			s.put(t, agentID, c.members)
			result(0, s.offer(t, s.acme, agentID, fmt.Sprintf(`"terms":{"per_run_usd":0.25},"journal":%q`, c.journal)))(t)
			result(s.acme.UseOffer(t.Context(), "globex", agentID, client.OfferUse{}))(t)

			r := s.acme.run(t, agentID, input(c.text))
			for _, advice := range []string{"the type email", "--ruleset", "--no-redact"} {
				if r.Error == nil || !strings.Contains(r.Error.Message, advice) || r.Error.Retryable {
					t.Errorf("got the error %+v, want a final one that names %s", r.Error, advice)
				}
			}
			if got := s.tool.take(); got != "" {
				t.Errorf("the tool got %s, want no call", got)
			}
			if line := (&market{buyer: s.acme.Client}).signedLine(t, r.ID); line.CostUSD != 0 {
				t.Errorf("got the amount %v, want no fee", line.CostUSD)
			}

			result(s.acme.UseOffer(t.Context(), "globex", agentID, client.OfferUse{PolicyID: "pol_no_email"}))(t)
			r = s.acme.run(t, agentID, input(c.text))
			if got := s.tool.take(); r.Error != nil || !strings.Contains(got, annAddress) {
				t.Errorf("with that ruleset, the tool got %q and the buyer the error %+v, want the address", got, r.Error)
			}
		})
	}
}

// A route with pol_default also hides the patterns of the tenant's ruleset and of its own agent's.
//
// Requirements: B4, P5.
func TestRoute_OwnPatterns(t *testing.T) {
	t.Parallel()
	s := startNewSeller(t)
	buyer := s.acme

	for policyID, members := range map[string]string{
		"pol_tenant": `"custom":[{"name":"id","pattern":"CUST-[0-9]{6}"}],"allow":[{"text":"` + annAddress + `"}]`,
		"pol_agent":  `"redact":[],"custom":[{"name":"id","pattern":"CASE-[0-9]{4}"},{"name":"a","pattern":"Zephyr","direction":"out"}]`,
		"pol_route":  `"custom":[{"name":"id","pattern":"Zephyr"}]`,
	} {
		result(0, buyer.send(t, "PUT", "/v1/policy/rulesets/"+policyID, `{"ruleset":{%s}}`, members))(t)
	}
	result(buyer.UpdateTenant(t.Context(), tenant, client.TenantUpdate{DefaultPolicyID: client.Some("pol_tenant")}))(t)

	s.put(t, "agt_echo", "")
	result(0, s.offer(t, buyer, "agt_echo", `"journal":"withheld"`))(t)
	result(buyer.UseOffer(t.Context(), "globex", "agt_echo", client.OfferUse{RestoreValues: true}))(t)
	buyer.put(t, "agt_echo", `"policy_id":"pol_agent"`)

	const text = "CUST-204711 CASE-1234 Zephyr " + annAddress
	wantSent := func(want string) {
		t.Helper()
		r := buyer.run(t, "agt_echo", input(text))

		sent := result(s.GetRun(t.Context(), r.ID))(t).Input.Text
		if got := anyPlaceholder.ReplaceAllString(sent, "_"); got != want || r.Output == nil || r.Output.Text != "echo: "+text {
			t.Errorf("the seller got %q and the buyer %s, want %q and all values", got, jsonOf(t, r.Output), want)
		}
	}
	wantSent("_ _ Zephyr _")

	result(buyer.UseOffer(t.Context(), "globex", "agt_echo", client.OfferUse{PolicyID: "pol_route"}))(t)
	wantSent("CUST-204711 CASE-1234 _ _")
}
