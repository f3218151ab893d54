package trigger_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/agent/trigger"
	"github.com/nexixai/agentos/internal/fault"
)

const (
	signedBody = `{"id":"evt_2"}`
	signedAt   = 1_700_000_000
	// stripeSecret would decode as a secret of Standard Webhooks, which Stripe's must not.
	stripeSecret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
)

func macOf(key, text string) []byte {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write([]byte(text))
	return mac.Sum(nil)
}

// verifies reports whether signedBody is accepted with this value of the signature's header.
func verifies(t *testing.T, verify, key, value string) bool {
	t.Helper()
	c := &trigger.Config{Verify: verify, Header: "x-signature"}
	h := http.Header{"X-Signature": {value}, "Stripe-Signature": {value}}

	d := trigger.Delivery{Header: h, Body: strings.NewReader(signedBody)}
	_, err := new(trigger.Receiver).Receive(c, key, d, time.Unix(signedAt, 0))
	if err != nil && !fault.Is(err, fault.Unauthorized) {
		t.Errorf("%q: got %v, want no error or unauthorized", value, err)
	}
	return err == nil
}

// A signature is found in each encoding and after any prefix, but only a whole and right one counts.
func TestReceive_HMAC(t *testing.T) {
	mac := macOf(secret, signedBody)
	right := hex.EncodeToString(mac)
	wrong := hex.EncodeToString(macOf(secret, signedBody+" "))
	padded := base64.StdEncoding.EncodeToString(mac)

	for value, want := range map[string]bool{
		right:                  true,
		strings.ToUpper(right): true,
		"sha256=" + right:      true,
		"sha256:" + right:      true,
		padded:                 true,
		"sha256=" + padded:     true,
		"HMAC " + padded:       true,
		base64.RawURLEncoding.EncodeToString(mac): true,
		"v1=" + wrong + ",v1=" + right:            true,

		"":                false,
		"sha256=":         false,
		"sha256=" + wrong: false,
		right[:40]:        false,
		right[2:]:         false,
		right + "00":      false,
		secret:            false,
	} {
		if got := verifies(t, trigger.HMAC, secret, value); got != want {
			t.Errorf("%q: verified = %t, want %t", value, got, want)
		}
	}
}

// Only a signature of version 1 counts, for the time that the header names, and for five minutes.
func TestReceive_Stripe(t *testing.T) {
	signature := func(key string, at int) string {
		return hex.EncodeToString(macOf(key, fmt.Sprintf("%d.%s", at, signedBody)))
	}
	at := func(seconds int) string { return fmt.Sprintf("t=%d,v1=%s", seconds, signature(stripeSecret, seconds)) }

	now := fmt.Sprintf("t=%d,", signedAt)
	right := signature(stripeSecret, signedAt)
	former := signature(secret, signedAt)

	for value, want := range map[string]bool{
		now + "v1=" + right + ",v0=" + former: true,
		now + "v1=" + former + ",v1=" + right: true,
		at(signedAt - 300):                    true,
		at(signedAt + 300):                    true,

		at(signedAt - 301):                    false,
		at(signedAt + 301):                    false,
		now + at(signedAt-301):                false,
		at(signedAt-301) + "," + now:          false,
		now + "v1=" + former + ",v0=" + right: false,
		"v1=" + right:                         false,
		now:                                   false,
	} {
		if got := verifies(t, trigger.Stripe, stripeSecret, value); got != want {
			t.Errorf("%q: verified = %t, want %t", value, got, want)
		}
	}
}

// Whatever a header contains, it proves nothing without the secret, and doesn't hide a signature.
func FuzzSignatureHeader(f *testing.F) {
	f.Add("sha256=" + strings.Repeat("0", 64))
	f.Add(strings.Repeat("A", 43) + "=")
	f.Add(fmt.Sprintf("t=%d,v1=%x,v0=,t=", signedAt, macOf("another secret", signedBody)))
	f.Add("=,= \xff")

	f.Fuzz(func(t *testing.T, value string) {
		for _, verify := range []string{trigger.HMAC, trigger.Stripe} {
			if verifies(t, verify, secret, value) {
				t.Errorf("%s: %q was verified, want unauthorized", verify, value)
			}
		}

		signed := fmt.Sprintf("%s,%x", value, macOf(secret, signedBody))
		if !verifies(t, trigger.HMAC, secret, signed) {
			t.Errorf("%q was refused, want it verified", signed)
		}
	})
}
