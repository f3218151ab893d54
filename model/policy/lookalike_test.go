package policy_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/nexixai/agentos/model/policy"
)

// Sizes, signed numbers and identifiers stay as they are, while phone numbers and keys of the same
// form are redacted, also in a stream of single bytes.
//
// Requirements: B4.
func TestLookalikes(t *testing.T) {
	t.Parallel()
	rules := MustCompile(t, policy.Default())
	check := func(text, want string) {
		t.Helper()
		if got, _ := whole(t, rules, text); got != want {
			t.Errorf("%q became %q, want %q", text, got, want)
		}
		if got := stream(t, rules, strings.Split(text, "")); got != want {
			t.Errorf("%q was streamed as %q, want %q", text, got, want)
		}
	}
	for _, text := range []string{
		"layers 768 512 4096", "384 768 3072", "hidden_dims = 301 217 1033", "[300 200 1000]", "7 12 345 678 9012 33",
		"213 417 1933 bytes", "+20481024 lines", "+20481024", "delta +123456789", "+1700000000", "+4294967296 bytes",
		"+20 481 024 rows", "class sk-toggleable-label-arrow", "#sk-container-id-12 {", ".sk-toggleable__label-arrow",
		"sk-estimatorDocLinkFitted", "aos_request_duration_seconds", "xoxb-your-bot-token",
		"github_pat_validation_error_message",
		"matrix 512 64 2048", "256 32 1024", "tensor 197 12 3073", "313 17 4099 bytes", "3 197 12 3073 5",
		"4006381333931;lamp\n0012345678905;desk", "ean;name\n0012345678905", "lamp;4 006 381 333 931",
	} {
		check(text, text)
	}
	for _, c := range []struct{ before, value, after, typ string }{
		{"Ann, ", "457 55 5462", "", policy.SSN},
		{"her SSN is ", "512 64 2048", "", policy.SSN},
		{"", "512-64-2048", "", policy.SSN},
		{"12:30 ", "041 234 567", "", policy.Phone},
		{"1 ", "041 234 567", "", policy.Phone},
		{"room 4 ", "041 234 567", "", policy.Phone},
		{"Ann;", "0012345678905", "", policy.Phone},
		{"", "415 555 0132", "", policy.Phone},
		{"Ann, ", "212 736 5123", " (office)", policy.Phone},
		{"call me on ", "800 256 4096", "", policy.Phone},
		{"", "+14155550132", " is Ann's", policy.Phone},
		{"Call ", "+442071838750", " lines are open", policy.Phone},
		{"", "+298302010", "", policy.Phone},
		{"phoneNumber: ", "+49301234", "", policy.Phone},
		{"", "sk-proj-A1b2C3d4E5f6G7h8", " ", policy.Secret},
		{"", "sk-test-abcdefghijklmnopqrst", "", policy.Secret},
		{"", "sk-lf-1f3a9c2e-77b1-4c1d-9e02-5b6a7c8d9e0f", "", policy.Secret},
		{"", "xoxb-1234-5678-abcd", "", policy.Secret},
		{"", "sk_live_abcdefghijkl", "", policy.Secret},
	} {
		check(c.before+c.value+c.after, c.before+"[REDACTED:"+c.typ+"]"+c.after)
	}
	check("212 736 5123 212 736 5124 212 736 5125", strings.TrimSpace(strings.Repeat("[REDACTED:phone] ", 3)))
}

// A tenth of all article numbers pass the checksum of a card. They count as cards only if they are called so.
//
// Requirements: B4.
func TestArticleNumbers(t *testing.T) {
	t.Parallel()
	rules, cards := MustCompile(t, policy.Default()), 0
	for n := int64(10_000_000_000); n < 1e12; n += 499_999_993 {
		ean, sum := fmt.Sprintf("%012d", n), 0
		for i := range ean {
			sum += int(ean[i]-'0') * (1 + i%2*2)
		}
		ean += fmt.Sprint((10 - sum%10) % 10)
		for _, row := range []string{ean + ";lamp;12,50\n", "7,lamp," + ean + "\n", `"lamp","` + ean + `"`} {
			if got, _ := whole(t, rules, row); got != row {
				t.Errorf("%q became %q", row, got)
			}
		}
		if got, _ := whole(t, rules, "card "+ean); got == "card [REDACTED:card]" {
			cards++
		}
	}
	if cards == 0 {
		t.Error("no number is redacted although it is called a card")
	}
}
