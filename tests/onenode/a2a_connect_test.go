package onenode_test

import (
	"testing"

	"github.com/nexixai/agentos/tests/fake/a2aserver"
)

// The card's description may be the system prompt, so it must not replace the seller's.
func TestA2A_DescriptionKept(t *testing.T) {
	v := newTravel(t, "--description", "Books trips.")
	v.contains(v.connect(0), "description   Books trips.")
}

// The check ends with a complete command, after which it has nothing left to recommend.
//
// Requirements: P10.
func TestA2A_Check(t *testing.T) {
	v := newTravel(t)
	url := new(a2aserver.Echo).Start(t)

	out := v.connect(0, "--a2a", url, "--check", "--description", "Bob's trips", "--allow-host", "a.invalid,b.invalid",
		"--stateless=false", "--send-caller=false")
	v.contains(out, "description Bob's trips", "Message 4: another buyer", "The agent forgot the code word",
		"\nagentos agents connect agt_travel --a2a "+url+` --allow-host a.invalid --allow-host b.invalid --description 'Bob'\''s trips'`+
			" --header-file auth --max-class internal --send-caller=false --stateless\n")

	out = v.connect(0, "--a2a", url, "--check", "--stateless", "--output", "json")
	v.contains(out, `"agent_id": "agt_travel"`, `"recommended": []`, `"recommended_command": "agentos agents connect`)

	out = v.connect(0, "--a2a", url, "--check-message", "Book Rome.", "--stateless", "--failed-is-crash=false")
	v.contains(out, "Message 5: your own message", "Book Rome.",
		"\nagentos agents connect agt_travel --a2a "+url+" --failed-is-crash=false --header-file auth --max-class internal --stateless\n")
	v.connect(2, "--a2a", url, "--check-message", " ")
}
