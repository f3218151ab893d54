package nodetest_test

import (
	"strings"
	"testing"
)

// Of the values in a sold agent's instructions, buyers get only the contact data that the last put of
// their offer has listed.
//
// Requirements: B4, P5.
func TestSellerContacts(t *testing.T) {
	t.Parallel()
	const listed, later = "help@globex.example", "ceo@globex.example"
	members := func(contacts string) string {
		return `"model_ref":"openai/gpt-4o","tool_ids":["tool.bank"],"instructions":"Write to ` + contacts + `. Use ` + instructedValues + `."`
	}

	s := startNewSeller(t)
	buyers := s.sellUnredacted(t, "agt_desk", members(listed), "full")
	s.put(t, "agt_desk", members(listed+" or "+later))

	check := func(who string, getsLater bool) {
		t.Helper()
		r, read := buyers[who].receive(t, "agt_desk", input("/call tool.bank {}\n/say VALUES"))
		if r.Output == nil || !strings.Contains(r.Output.Text, listed) {
			t.Errorf("%s: got %s, want an answer with %s", who, jsonOf(t, r), listed)
		}
		if anySellerValue.MatchString(read) || strings.Contains(read, later) != getsLater {
			t.Errorf("%s has read %s, want no card, IBAN or key, and %s: %t", who, read, later, getsLater)
		}
	}
	check("peer", false)
	check("customer", false)

	result(0, s.offer(t, s.acme, "agt_desk", `"listed":false`))(t)
	check("peer", true)
	check("customer", false)
}
