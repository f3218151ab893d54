package policy_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/model/policy"
)

// Ordinary HTML and source code have no address at their placeholders.
func TestRestore_OrdinaryMarkup(t *testing.T) {
	t.Parallel()
	x := send(t, reversibleEngine(t), "tnt_a", userSays(guardedValue))
	placeholder, answers := concealed(t)

	for _, text := range []string{
		`<p><a href="https://example.com">example.com</a><br>$</p>`,
		`<p>See <a href="https://example.com">us</a>.</p><p>$</p>`,
		"<tr><td>Acme S.A.</td><td>$</td></tr>",
		"<web>https://example.com</web><mail>$</mail>",
		`for (i=0; i<n; i++) { data = "$"; src = "$"; }`,
		`<img src="a.png"><Contact data="$"/>`,
		"<StyledButton>Save</StyledButton>\n\nAsk $.",
		"<style-guide>$</style-guide>",
	} {
		want := strings.ReplaceAll(text, "$", guardedValue)
		x.wantRestored(t, strings.ReplaceAll(text, "$", x.found[0]), want)
		wantPeerText(t, answers, strings.ReplaceAll(text, "$", placeholder), want)
	}
}

// An escaped line break ends a URL only for a reader who has asked for JSON.
func TestPeerAnswers_BySchema(t *testing.T) {
	t.Parallel()
	placeholder, answers := concealed(t)
	bySchema := answers.To(nil, true)

	signature := `{"body":"Regards\nwww.example.com\n` + placeholder + `"}`
	wantPeerText(t, answers, signature, signature)
	wantPeerText(t, bySchema, signature, strings.ReplaceAll(signature, placeholder, guardedValue))

	links := []string{`{"a":"https:\/\/x.example\/$"}`, `{"a":"https://x.example/\\n$"}`, `<a ping="https://x.example/<$">`}
	for _, text := range append(links, imageAddresses...) {
		kept := strings.ReplaceAll(text, "$", placeholder)
		wantPeerText(t, bySchema, kept, kept)
	}
}

// A comparison looks like a tag that never ends, but holds nothing back.
func TestPeerStream_FlowsInTag(t *testing.T) {
	t.Parallel()
	_, answers := concealed(t)
	stream := policy.NewPeerStream()
	stream.Begin(answers)

	for piece := range strings.SplitAfterSeq("Since x<y holds. "+strings.Repeat("word ", 200), " ") {
		if got := stream.Push(piece, false); got != piece {
			t.Fatalf("got %q, want %q", got, piece)
		}
	}
}

// Every placeholder that stays is counted, however the model has written it.
func TestReversible_CountsUnrestored(t *testing.T) {
	t.Parallel()
	x := send(t, reversibleEngine(t), "tnt_a", userSays(guardedValue))
	placeholder := x.found[0]
	digest := placeholder[len("[EMAIL_") : len(placeholder)-1]

	check := func(text string, want int) {
		t.Helper()
		_, outcome := x.answer(t, model.Message{Content: strings.ReplaceAll(text, "$", placeholder)})
		if outcome.Unrestored != want {
			t.Errorf("%q: got %d, want %d", text, outcome.Unrestored, want)
		}
	}

	check("$ email_verification EMAIL_NOTIFICATION [EMAIL_ADDRESS] [REDACTED:email]", 0)
	check("$ Use a `<style>` element.\n\n$ or $", 0)
	check("$ <style> p {\n\n$ or $", 2)
	for _, text := range imageAddresses {
		check(text, 1)
	}
	for _, altered := range []string{
		strings.ToUpper(placeholder), strings.ToLower(placeholder), "[EMAIL_" + digest[1:] + "]", "EMAIL_" + digest[1:],
		`\[EMAIL\_` + digest[1:] + `\]`, "[CORREO_" + digest + "]", "[PHONE_aaaaaaaaaaaa]",
	} {
		check("Ask $ or "+altered+".", 1)
	}
}

// Quotes and escapes end a URL only where they are the syntax of JSON.
func TestPeerAnswers_OnlyLooksLikeJSON(t *testing.T) {
	t.Parallel()
	placeholder, answers := concealed(t)

	for _, text := range []string{
		`https://x.example/x\n$`, `See "https://x.example/x\u0020$"`, `[1] "https://x.example/x\n$"`,
		`[Note] https://x.example/","$`, `{"a":"https://x.example/\",$"}`, `{"a":"https://x.example/\u0022,$"}`,
		`["https://x.example/",$`, `["https://x.example/"]$`, `["https://x.example/":"$"]`, `["https://x.example/\n\q$"]`,
	} {
		kept := strings.ReplaceAll(text, "$", placeholder)
		wantPeerText(t, answers, kept, kept)
		wantPeerText(t, answers.To(nil, true), kept, kept)
	}
}

// An answer to a schema is JSON after a step in prose too, unless that has left a URL open.
func TestPeerStream_JSONAfterProse(t *testing.T) {
	t.Parallel()
	placeholder, answers := concealed(t)

	for step, want := range map[string]string{"One moment.": guardedValue, "https://x.example/": placeholder} {
		stream := policy.NewPeerStream()
		stream.Begin(answers.To(nil, true))
		stream.Push(step, true)

		stream.Begin(answers.To(nil, true))
		if got := stream.Push(`{"a":"www.example.com\n`+placeholder+`"}`, true); !strings.Contains(got, want) {
			t.Errorf("after %q: got %s, want %s in it", step, got, want)
		}
	}
}
