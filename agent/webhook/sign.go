package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"hash"
	"net/http"
	"strconv"
	"strings"
	"time"
)

// SecretPrefix is the prefix of every secret; the rest is the key in base64.
const SecretPrefix = "whsec_"

// Headers of a request, by Standard Webhooks.
const (
	HeaderID        = "Webhook-Id"
	HeaderTimestamp = "Webhook-Timestamp"
	HeaderSignature = "Webhook-Signature"
)

// Key returns the key that a secret stands for: what follows SecretPrefix in base64, or else the bytes of the secret itself.
func Key(secret string) []byte {
	if encoded, ok := strings.CutPrefix(secret, SecretPrefix); ok {
		if key, err := base64.StdEncoding.DecodeString(encoded); err == nil {
			return key
		}
	}
	return []byte(secret)
}

// Sign adds the headers to a request by which its receiver recognises the sender and a repetition.
func Sign(h http.Header, key []byte, messageID string, at time.Time, body []byte) {
	timestamp := strconv.FormatInt(at.Unix(), 10)
	mac := NewMAC(key, messageID, timestamp)
	mac.Write(body)
	h.Set(HeaderID, messageID)
	h.Set(HeaderTimestamp, timestamp)
	h.Set(HeaderSignature, "v1,"+base64.StdEncoding.EncodeToString(mac.Sum(nil)))
}

// NewMAC returns a hash whose sum is a request's signature, once the body has been written to it.
func NewMAC(key []byte, messageID, timestamp string) hash.Hash {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(messageID + "." + timestamp + "."))
	return mac
}
