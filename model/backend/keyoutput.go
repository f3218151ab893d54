package backend

import (
	"cmp"
	"encoding/json"
	"errors"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/internal/textfile"
)

const (
	// maxCommandKey limits the length of a key that a command prints. Tokens with many claims are long.
	maxCommandKey = 16 << 10
	// maxKeyLifetime limits how long a key is cached, whatever its command says.
	maxKeyLifetime = 24 * time.Hour
)

// keyOutput is the JSON that tools print with a key: an OAuth token response (RFC 6749, section
// 5.1), the output of the Azure CLI, or that of an AWS credential process.
type keyOutput struct {
	Key        string `json:"key"`
	Token      string `json:"token"`
	OAuthToken string `json:"access_token"`
	AzureToken string `json:"accessToken"`

	AWSID     string `json:"AccessKeyId"`
	AWSSecret string `json:"SecretAccessKey"`
	AWSToken  string `json:"SessionToken"`

	ExpiresIn  json.Number     `json:"expires_in"`
	ExpiresOn  json.RawMessage `json:"expires_on"`
	ExpiresAt  json.RawMessage `json:"expires_at"`
	Expiration json.RawMessage `json:"Expiration"`
}

// parseKeyOutput returns the key that a command has printed, and its expiry if the output has one.
// Errors never quote the output.
func parseKeyOutput(output []byte, now time.Time) (key string, expires time.Time, err error) {
	key = textfile.Trim(output)
	if strings.HasPrefix(key, "{") {
		var o keyOutput
		if json.Unmarshal([]byte(key), &o) != nil {
			return "", time.Time{}, errors.New("failed to read an API key from the command's JSON output")
		}
		key, expires = o.key(), o.expiry(now)
	}
	switch {
	case key == "":
		return "", time.Time{}, errors.New("the command printed no API key")
	case len(key) > maxCommandKey:
		return "", time.Time{}, errors.New("the command printed an API key that exceeds 16 KiB")
	case strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		return "", time.Time{}, errors.New("the command must print only the API key (printable ASCII without spaces)")
	}
	return key, expires, nil
}

func (o *keyOutput) key() string {
	if o.AWSID != "" && o.AWSSecret != "" {
		return strings.TrimSuffix(o.AWSID+":"+o.AWSSecret+":"+o.AWSToken, ":")
	}
	return cmp.Or(o.Key, o.Token, o.OAuthToken, o.AzureToken)
}

// expiry reads a lifetime in seconds, or a time in RFC 3339 or in Unix seconds.
func (o *keyOutput) expiry(now time.Time) time.Time {
	after := func(seconds float64) time.Time {
		return now.Add(time.Duration(min(max(seconds, 0), maxKeyLifetime.Seconds()) * float64(time.Second)))
	}
	for _, raw := range []json.RawMessage{o.ExpiresAt, o.ExpiresOn, o.Expiration} {
		text := strings.Trim(string(raw), `"`)
		if at, err := time.Parse(time.RFC3339, text); err == nil {
			return after(at.Sub(now).Seconds())
		}
		if unix, err := strconv.ParseInt(text, 10, 64); err == nil {
			return after(float64(unix) - float64(now.Unix()))
		}
	}
	if seconds, err := o.ExpiresIn.Float64(); err == nil {
		return after(seconds)
	}
	return time.Time{}
}
