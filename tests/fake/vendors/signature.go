package vendors

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/url"
	"sort"
	"strings"
)

// The credentials with which requests to the fake of Bedrock can be signed.
const (
	AccessKeyID     = "AKIAFAKE"
	SecretAccessKey = "secret-of-bedrock"
)

// signed returns the header Authorization that AWS expects for a request, in Signature Version 4. Scope and signed headers are those that
// the request names itself.
func signed(r *http.Request, body []byte) string {
	given := r.Header.Get("Authorization")
	_, rest, _ := strings.Cut(given, "Credential="+AccessKeyID+"/")
	scope, rest, _ := strings.Cut(rest, ",")
	_, rest, _ = strings.Cut(rest, "SignedHeaders=")
	names, _, _ := strings.Cut(rest, ",")
	stamp := r.Header.Get("X-Amz-Date")
	parts := strings.Split(scope, "/")
	if len(parts) != 4 || parts[2] != "bedrock" || !strings.HasPrefix(stamp, parts[0]) || !strings.Contains(";"+names+";", ";host;") {
		return "a signature for the service bedrock"
	}
	var canonical strings.Builder
	canonical.WriteString(r.Method + "\n")
	for i, part := range strings.Split(r.URL.EscapedPath(), "/") { // the path as sent is encoded once more
		if i > 0 {
			canonical.WriteByte('/')
		}
		canonical.WriteString(strings.ReplaceAll(url.QueryEscape(part), "+", "%20"))
	}
	canonical.WriteString("\n" + query(r.URL.Query()) + "\n")
	for name := range strings.SplitSeq(names, ";") {
		value := strings.Join(r.Header.Values(name), ",")
		if name == "host" {
			value = r.Host
		}
		canonical.WriteString(name + ":" + strings.TrimSpace(value) + "\n")
	}
	canonical.WriteString("\n" + names + "\n" + digest(body))
	key := []byte("AWS4" + SecretAccessKey)
	for _, part := range parts {
		key = mac(key, part)
	}
	signature := mac(key, "AWS4-HMAC-SHA256\n"+stamp+"\n"+scope+"\n"+digest([]byte(canonical.String())))
	before, _, _ := strings.Cut(given, "Signature=")
	return before + "Signature=" + hex.EncodeToString(signature)
}

func query(values url.Values) string {
	var list []string
	for name, all := range values {
		for _, value := range all {
			list = append(list, strings.ReplaceAll(url.QueryEscape(name)+"="+url.QueryEscape(value), "+", "%20"))
		}
	}
	sort.Strings(list)
	return strings.Join(list, "&")
}

func digest(b []byte) string {
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:])
}

func mac(key []byte, text string) []byte {
	h := hmac.New(sha256.New, key)
	h.Write([]byte(text))
	return h.Sum(nil)
}
