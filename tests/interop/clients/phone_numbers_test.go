package clients_test

import (
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/tests/harness"
)

// phoneExamples prints libphonenumber's example of a mobile and of a fixed number for each region, in
// the national format, if that has separators.
const phoneExamples = `
import phonenumbers as p

for region in sorted(p.SUPPORTED_REGIONS):
    for kind in (p.PhoneNumberType.MOBILE, p.PhoneNumberType.FIXED_LINE):
        if number := p.example_number_for_type(region, kind):
            text = p.format_number(number, p.PhoneNumberFormat.NATIONAL)
            if not text.isdigit():
                print(text)
`

// After a label, pol_default hides every digit of the national formats of all regions.
//
// Requirements: B4.
func TestPhoneNumbers(t *testing.T) {
	t.Parallel()
	harness.Python(t, pythonSDKs) // installs the library while there is a network
	if !harness.InNamespace(t, suite.Binary(t), 5*time.Minute) {
		return
	}

	tn := suite.Tenant(t, nil)
	tn.Want(t, 200, "PATCH", "/v1/admin/tenants/"+tn.ID, `{"tenant_update":{"default_policy_id":"pol_default"}}`) // the echo shows marks
	out, err := python(t.Context(), t, phoneExamples, tn.Client).CombinedOutput()
	examples := strings.Split(strings.TrimSpace(string(out)), "\n")
	if err != nil || len(examples) != 472 {
		t.Fatalf("got %d examples and %v, want 472\n%s", len(examples), err, out)
	}

	for _, form := range []string{"Phone: $\n", `{"phone":"$"}` + "\n"} {
		var text strings.Builder
		for _, example := range examples {
			text.WriteString(strings.Replace(form, "$", example, 1))
		}

		answer := tn.Want(t, 200, "POST", "/v1/chat/completions", harness.JSON(
			`{"model":%q,"max_tokens":16000,"messages":[{"role":"user","content":%q}]}`, echo, text.String()))
		got := answer.Str("choices.0.message.content")
		if marks := strings.Count(got, "[REDACTED:"); marks != len(examples) || strings.ContainsAny(got, "0123456789") {
			t.Errorf("got %d marks, want %d and no digit:\n%s", marks, len(examples), got)
		}
	}
}
