package backend

import (
	"strings"
	"testing"
	"time"
)

type keyOutputCase struct {
	output, key string
	life        time.Duration // 0 if the output has no expiry
}

func keyOutputCases() []keyOutputCase {
	return []keyOutputCase{
		{"s3cret\n", "s3cret", 0},
		{`{"access_token":"s3cret","token_type":"Bearer","expires_in":3599}`, "s3cret", 3599 * time.Second},
		{`{"access_token":"s3cret","expires_in":"60"}`, "s3cret", time.Minute},
		{`{"accessToken":"s3cret","expiresOn":"2026-01-01 02:00:00.000000","expires_on":1767229200}`, "s3cret", time.Hour},
		{`{"Version":1,"AccessKeyId":"ASIA1","SecretAccessKey":"s3cret","SessionToken":"t","Expiration":"2026-01-01T01:00:00+00:00"}`, "ASIA1:s3cret:t", time.Hour},
		{`{"AccessKeyId":"AKIA1","SecretAccessKey":"s3cret"}`, "AKIA1:s3cret", 0},
		{`{"key":"s3cret","expires_in":1e300}`, "s3cret", maxKeyLifetime},
		{`{"token":"s3cret"`, "", 0},
		{`{"password":"s3cret"}`, "", 0},
		{`{"token":"s3cret\r\nHost: b"}`, "", 0},
		{"Please log in.\ns3cret", "", 0},
		{strings.Repeat("s3cret", 3000), "", 0},
		{"", "", 0},
	}
}

func TestParseKeyOutput(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, c := range keyOutputCases() {
		key, expires, err := parseKeyOutput([]byte(c.output), now)
		if key != c.key || (err != nil) != (key == "") || expires.IsZero() != (c.life == 0) || c.life > 0 && expires.Sub(now) != c.life {
			t.Errorf("%.80s: %q until %v, %v", c.output, key, expires, err)
		}
		if err != nil && strings.Contains(err.Error(), "s3cret") {
			t.Errorf("the error quotes the output: %v", err)
		}
	}
}

// Whatever a command prints, a key fits into a header and is cached for a bounded time.
func FuzzParseKeyOutput(f *testing.F) {
	for _, c := range keyOutputCases() {
		f.Add([]byte(c.output))
	}
	f.Fuzz(func(t *testing.T, output []byte) {
		now := time.Now()
		key, expires, err := parseKeyOutput(output, now)
		if err == nil && (key == "" || strings.ContainsAny(key, " \r\n\x00") || expires.Sub(now) > maxKeyLifetime) {
			t.Errorf("%q until %v", key, expires)
		}
	})
}
