package bedrock

import (
	"crypto/sha256"
	"encoding/hex"
	"maps"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/nexixai/agentos/internal/jsonbody"
)

// signer signs requests with AWS's Signature Version 4, if the key is that of an AWS user.
type signer struct{ region string }

// credentials parses ID:SECRET[:TOKEN], and returns false for an API key of Bedrock.
func credentials(key string) (aws.Credentials, bool) {
	id, rest, hasSecret := strings.Cut(key, ":")
	secret, token, _ := strings.Cut(rest, ":")
	isAccessKey := strings.HasPrefix(id, "AKIA") || strings.HasPrefix(id, "ASIA")
	return aws.Credentials{AccessKeyID: id, SecretAccessKey: secret, SessionToken: token}, isAccessKey && hasSecret
}

func (s signer) authorize(req *http.Request, body jsonbody.Body, key string) error {
	user, ok := credentials(key)
	if !ok {
		if key != "" {
			req.Header.Set("Authorization", "Bearer "+key)
		}
		return nil
	}

	hash := sha256.New()
	for _, piece := range body {
		hash.Write(piece)
	}

	// The request's own headers stay unsigned, because a proxy may change them. A signer isn't reused,
	// because its cache ignores a corrected secret (https://github.com/aws/aws-sdk-go-v2/issues/3350).
	signed := &http.Request{Method: req.Method, URL: req.URL, Host: req.Host, Header: http.Header{}}
	err := v4.NewSigner().SignHTTP(req.Context(), user, signed, hex.EncodeToString(hash.Sum(nil)), "bedrock", s.region, time.Now())
	req.Host = signed.Host // without a default port
	maps.Copy(req.Header, signed.Header)
	return err
}
