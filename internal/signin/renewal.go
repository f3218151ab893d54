package signin

import (
	"encoding/base64"
	"encoding/json"
	"errors"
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

// Ended reports whether an error of Renew says that the provider has ended the session. After any other
// error, such as an outage, a later renewal may succeed.
func Ended(err error) bool {
	refusal, ok := errors.AsType[*Refusal](err)
	return ok && refusal.Code == "invalid_grant"
}

// Subject returns the claim sub of the session's token, unverified, or "" if that can't be read.
func (s *Session) Subject() string {
	_, rest, _ := strings.Cut(s.Token, ".")
	payload, _, _ := strings.Cut(rest, ".")
	raw, err := base64.RawURLEncoding.DecodeString(payload)
	if err != nil {
		return ""
	}

	var claims struct {
		Subject string `json:"sub"`
	}
	if err := json.Unmarshal(raw, &claims); err != nil {
		return ""
	}
	return claims.Subject
}
