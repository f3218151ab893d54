package signin

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/fault"
)

// CheckPrompt validates a setting for the parameter prompt (OpenID Connect Core 1.0, section 3.1.2.1).
// It has no default: some providers grant offline_access only with "consent", but Entra then refuses
// users who may not consent for themselves.
func CheckPrompt(field, prompt string) error {
	if prompt == "" {
		return nil
	}
	unused := []string{"consent", "login", "select_account"}
	for word := range strings.SplitSeq(prompt, " ") {
		at := slices.Index(unused, word)
		if at < 0 {
			return fault.Invalid(field, "prompt must be consent, login or select_account, or several of them separated by spaces.")
		}
		unused = slices.Delete(unused, at, at+1)
	}
	return nil
}

// NotRenewable returns the warning for a login without a refresh token. setting names where its prompt is set.
func NotRenewable(ends time.Time, setting string) string {
	return fmt.Sprintf("This login ends at %s UTC, because the provider issued no refresh token. "+
		"The provider may require the scope offline_access, and %s set to consent.", ends.UTC().Format(time.DateTime), setting)
}

// WantsScope reports whether the text of a refused refresh may mean that it lacked the parameter scope.
// Entra says so only by its error number.
func WantsScope(refusal string) bool {
	refusal = strings.ToLower(refusal)
	return strings.Contains(refusal, "scope") || strings.Contains(refusal, "aadsts90009")
}
