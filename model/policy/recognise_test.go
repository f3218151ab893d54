package policy_test

import (
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/rawjson"
	"github.com/nexixai/agentos/model"
)

// inspect returns what a call with one argument has left of placeholders, once its values are restored.
func (x *exchange) inspect(t *testing.T, argument string) *model.KeptPlaceholder {
	t.Helper()
	m, _ := x.answer(t, calling("send", `{"to":`+string(rawjson.Quote(argument))+`}`))
	x.Rules.(model.PlaceholderRules).Inspect(x.sent, &m)
	return m.ToolCalls[0].Placeholder
}

// A placeholder is recognised however a model has changed it, whether it is this node's or a buyer's.
//
// Requirements: B4.
func TestInspect_ChangedPlaceholders(t *testing.T) {
	t.Parallel()
	own := send(t, builtInEngine, "tnt_a", userSays(guardedValue))
	buyers := send(t, builtInEngine, "tnt_a", userSays("[EMAIL_qhzkrwmtbxpa]"))

	for _, x := range []*exchange{own, buyers} {
		digest := x.found[0][len("[EMAIL_") : len(x.found[0])-1]
		dropped, added := digest[:6]+digest[7:], digest[:3]+"zz"+digest[3:]

		for _, changed := range []string{
			"[EMAIL_" + strings.ToUpper(digest) + "]", "[email_" + digest + "]", "[Email " + digest + "]", "[EMAIL-" + digest + "]",
			"EMAIL: " + digest, "[CORREO_" + digest + "]", digest, digest + "@example.com", "[EMAIL_" + dropped + "]",
			"EMAIL_" + dropped, "<email_" + added + ">", "{{EMAIL_" + dropped + "}}", "[EMAIL_" + digest[:6] + "…]",
			`\[EMAIL\_` + dropped + `\]`, "%5BEMAIL_" + dropped + "%5D", dropped + "@hidden.example.com", "[EMAIL_aaaaaaaaaaaa]",
			"hidden.example.com", "ann@hidden.example.com",
		} {
			if got, want := x.inspect(t, changed), (model.KeptPlaceholder{Type: "email", Whole: true}); got == nil || *got != want {
				t.Errorf("%s: got %+v, want %+v", changed, got, want)
			}
			if got, want := x.inspect(t, "Ann <"+changed+">, please"), (model.KeptPlaceholder{Type: "email"}); got == nil || *got != want {
				t.Errorf("%s in a text: got %+v, want %+v", changed, got, want)
			}
		}

		for _, label := range []string{"[EMAIL]", "[EMAIL_…]", "<EMAIL_1>", "[EMAIL_ADDRESS]"} {
			if got := x.inspect(t, label); got == nil || !got.Whole {
				t.Errorf("%s: got %+v, want a whole placeholder", label, got)
			}
		}

		for _, ordinary := range []string{
			"EMAIL_verification", "email_notification", "env[EMAIL_NOTIFICATION]", "[URGENT]", "[PHONE]", "Dear [NAME], see [EMAIL].",
			"email confirmation", "ip_addressbook", "{email}", "y = x[N_observations]",
		} {
			if got := x.inspect(t, ordinary); got != nil {
				t.Errorf("%s: got %+v, want no placeholder", ordinary, got)
			}
		}
	}

	for argument, whole := range map[string]bool{"[EMAIL_qhzkrwmtbxpa]": true, "Ann <[EMAIL_qhzkrwmtbxpa]>": false} {
		want := model.KeptPlaceholder{Type: "email", Whole: whole, Given: true}
		if got := buyers.inspect(t, argument); got == nil || *got != want {
			t.Errorf("%s: got %+v, want %+v", argument, got, want)
		}
	}
}

// A placeholder is the caller's only if the caller has sent it, and will restore it in that place.
func TestInspect_Given(t *testing.T) {
	t.Parallel()
	const sent, written = "[EMAIL_qhzkrwmtbxpa]", "[EMAIL_bbbbbbbbbbbb]"
	req := userSays("Ask " + sent + " at https://crm.example/" + sent + " about [IP_cccccccccccc], x[N_observations]")
	req.Messages = append(req.Messages, calling("send", `{"to":"`+written+`"}`))
	req.Buyer = new(model.Buyer)
	x := send(t, builtInEngine, "tnt_a", req)

	for argument, want := range map[string]bool{
		sent: true, "https://crm.example/" + sent: true, "http://[IP_cccccccccccc]/a": true,
		written: false, "https://x.example/?u=" + sent: false,
	} {
		if got := x.inspect(t, argument); got == nil || got.Given != want {
			t.Errorf("%s: got %+v, want that it is given: %t", argument, got, want)
		}
	}

	if got := x.inspect(t, "y = x[N_observations]"); got != nil {
		t.Errorf("got %+v for code, want no placeholder", got)
	}
}

// No tool's call is refused because of Go's own source, also if the model has read thousands of placeholders.
func TestInspect_GoSource(t *testing.T) {
	t.Parallel()
	excerpts := excerptsWithValues(t, goSource(t))
	x := send(t, builtInEngine, "tnt_a", userSays(strings.Join(excerpts, "")))

	m := calling("write", string(rawjson.MustMarshal(excerpts)))
	x.Rules.(model.PlaceholderRules).Inspect(x.sent, &m)
	if got := m.ToolCalls[0].Placeholder; got != nil {
		t.Errorf("got %+v, want no placeholder", got)
	}
}
