package mask_test

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"html"
	"io"
	"net/url"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/nexixai/agentos/internal/mask"
)

const key = "abab/0123+456789=ab"

func setOf(credentials ...string) *mask.Set {
	s := new(mask.Set)
	s.Add(credentials...)
	return s
}

func inJSON(text string) string {
	quoted, _ := json.Marshal(text)
	return string(quoted[1 : len(quoted)-1])
}

// streamed returns a text as it is read from a response that arrives in pieces.
func streamed(t *testing.T, s *mask.Set, text string, split func(io.Reader) io.Reader) string {
	t.Helper()
	got, err := io.ReadAll(s.Body(io.NopCloser(split(strings.NewReader(text)))))
	if err != nil {
		t.Fatal(err)
	}
	return string(got)
}

// A credential is found however common encoders write it, and wherever the reads divide it.
func TestSet_Escapes(t *testing.T) {
	t.Parallel()
	everyCharacter := func(text string) (escaped string) {
		for _, r := range text {
			escaped += fmt.Sprintf(`\u%04X`, r)
		}
		return escaped
	}
	php := func(text string) string { return strings.ReplaceAll(inJSON(text), "/", `\/`) }
	gson := func(text string) string { return strings.ReplaceAll(php(text), "=", `\u003d`) }

	for _, secret := range []string{key, "/leading-slash-0123456", `quote"and\backslash<&>0`, "percent%41and&amp;0123", "schlüssel-0123456789"} {
		for name, quoted := range map[string]string{
			"plain": secret, "Go": inJSON(secret), "PHP": php(secret), "Gson": gson(secret), "all": everyCharacter(secret),
			"nested": php(gson(secret)), "URL": url.QueryEscape(secret), "HTML": html.EscapeString(secret),
		} {
			for _, padding := range []int{0, 300, 700, 5000} {
				before := `{"a":"` + strings.Repeat(`x\n`, padding) + " "
				after := ` ` + strings.Repeat(`\\y`, padding) + `"}`
				text, want := before+quoted+after, before+mask.Asterisks+after

				s := setOf(secret)
				for _, got := range []string{s.Text(text), streamed(t, s, text, iotest.OneByteReader), streamed(t, s, text, iotest.HalfReader)} {
					if got != want {
						t.Errorf("%s, %q after %d escapes: got %.80q, want asterisks", name, quoted, padding, got[len(before):])
					}
				}
			}
		}
	}
}

// A response keeps no credential, stays JSON, and doesn't change if it has none.
func FuzzSet(f *testing.F) {
	for _, text := range []string{"", key, "ab" + key + key + " aba", key[:15] + "\n\n", `\\\u00`, "%4&#x;&amp;\\ud83d\\ude00"} {
		f.Add(text, uint16(0))
		f.Add(text, uint16(600))
	}

	f.Fuzz(func(t *testing.T, text string, padding uint16) {
		text += strings.Repeat("\\", int(padding%1000)) + text

		if got := streamed(t, setOf(key), text, iotest.OneByteReader); strings.Contains(got, key) {
			t.Errorf("got %q, want it without the key", got)
		}
		if got := setOf(key).Bytes([]byte(`"` + inJSON(text+key) + `"`)); !json.Valid(got) || bytes.Contains(got, []byte(key)) {
			t.Errorf("got %s, want JSON without the key", got)
		}
		if got := streamed(t, setOf("a-credential-that-no-input-has"), text, iotest.DataErrReader); got != text {
			t.Errorf("got %q, want %q", got, text)
		}
	})
}

// An event must arrive while its stream stays open, and without a token that was sent after it opened.
func TestSet_Body(t *testing.T) {
	t.Parallel()
	s := new(mask.Set)
	rest := strings.NewReader("later")
	body := s.Body(io.NopCloser(io.MultiReader(strings.NewReader("data: "+key+" ab\n\n"), rest)))
	s.Add(key)

	const want = "data: ******** ab\n\n"
	got := make([]byte, 100)
	n, err := body.Read(got)
	if err != nil || string(got[:n]) != want || rest.Len() != len("later") {
		t.Errorf("got %q, the error %v and %d unread bytes, want %q without a further read", got[:n], err, rest.Len(), want)
	}
}

func TestSet_JSON(t *testing.T) {
	t.Parallel()
	const want = `"{\"key\":********}"`
	if got := setOf("1234567890123456").JSON([]byte(`{"key":1234567890123456}`)); string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// Only credentials are masked. Short ones, and the segments of a path, are masked only in errors.
func TestForServer(t *testing.T) {
	t.Parallel()
	const value = "0123456789abcdef"
	basic := func(pair string) string { return "Basic " + base64.StdEncoding.EncodeToString([]byte(pair)) }

	for _, c := range []struct {
		url, header, sent, quoted string
		inResult, inError         bool
	}{
		{"", "X-Api-Key", value, value, true, true},
		{"", "authorization", "Bearer " + value, value, true, true},
		{"", "Authorization", `Token token="` + value + `", v=1`, value, true, true},
		{"", "Authorization", "Key id:" + value, value, true, true},
		{"", "Authorization", basic("ann:" + value), value, true, true},
		{"", "Authorization", basic(value + ":X"), value, true, true},
		{"", "Cookie", "a=b; session=" + value + "; c=d", value, true, true},
		{"", "X-Auth", value, value, true, true},
		{"https://a.example/?api_key=" + value, "", "", value, true, true},
		{"", "Cookie", "sid=" + value + "; tz=America/Los_Angeles", "tz=America/Los_Angeles", false, true},
		{"", "Cookie", "from=https://example.com/spring-sale; sid=" + value, "from=https://example.com/spring-sale;", false, true},
		{"", "Authorization", "Token user=alice1@example.com, key=" + value, "user=alice1@example.com,", false, true},
		{"https://a.example/?keyword=annual%20report%202024", "", "", "annual report 2024", false, true},
		{"https://a.example/?spaceKey=ENGINEERING-HANDBOOK", "", "", "ENGINEERING-HANDBOOK", false, true},
		{"https://a.example/?spaceKey=" + value, "", "", value, true, true},
		{"https://a.example/?api-key=correct-horse-battery", "", "", "correct-horse-battery", true, true},
		{"", "Cookie", "a=b; PHPSESSID=correct-horse-battery", "correct-horse-battery", true, true},
		{"", "Cookie", "a=b; c=qWeRtZuIoPaSdFgHjK", "qWeRtZuIoPaSdFgHjK", true, true},
		{"", "Cookie", "a=b; c=1234-5678-9012-3456", "1234-5678-9012-3456", true, true},
		{"", "X-Api-Key", "correct=horse=battery", "correct=horse=battery", true, true},
		{"", "Authorization", "Bearer 0123456789=horse=battery", "0123456789=horse=battery", true, true},
		{"", "X-Api-Key", "short-key", "short-key", false, true},
		{"https://a.example/" + value + "/mcp", "", "", value, false, true},
		{"", "Authorization", "Bearer " + value, "Bearer", false, false},
		{"", "Authorization", basic("ann1.smith@example.com:pw"), "ann1.smith@example.com", false, false},
		{"", "Cookie", "a-long-name-of-a-cookie=" + value, "a-long-name-of-a-cookie", false, false},
		{"", "X-Project-Id", value, value, false, false},
		{"", "X-Auth-Email", "ann.smith@example.com", "ann.smith@example.com", false, false},
		{"https://a.example/customer-service-agent?project_id=" + value, "", "", "customer-service-agent " + value, false, false},
		{"https://a.example/?project=" + value, "", "", value, true, true},
		{"https://a.example/?appid=0c1f5e7a9b3d4f6081a2c4e6b8d0f123", "", "", "0c1f5e7a9b3d4f6081a2c4e6b8d0f123", true, true},
		{"https://a.example/?apikey=q7Zk2Lw9Xc4V", "", "", "q7Zk2Lw9Xc4V", true, true},
		{"https://a.example/?region=eu-central-one-north", "", "", "eu-central-one-north", false, false},
		{"", "X-Api-Key", "q7Zk2Lw9Xc4V", "q7Zk2Lw9Xc4V", true, true},
		{"", "X-Space-Key", "correct-horse-battery", "correct-horse-battery", true, true},
		{"", "X-Honeycomb-Team", "q7Zk2Lw9Xc4Vb8Nm1Rt5Yp3H", "q7Zk2Lw9Xc4Vb8Nm1Rt5Yp3H", true, true},
		{"", "X-Metabase-Session", "38f4939c-ad7f-4cbe-ae54-30946daf8593", "38f4939c-ad7f-4cbe-ae54-30946daf8593", true, true},
		{"", "X-Keycloak-Realm", "acme-production-realm", "acme-production-realm", false, true},
		{"", "X-Business-Id", value, value, false, false},
		{"", "Accept", "application/vnd.github.v3+json", "application/vnd.github.v3+json", false, false},
	} {
		s := mask.ForServer(c.url, map[string]string{c.header: c.sent})
		inResult := s.Text(c.quoted) != c.quoted
		inError := s.Message(c.quoted) != c.quoted
		if inResult != c.inResult || inError != c.inError {
			t.Errorf("%+v: got masked in a result %v, in an error %v", c, inResult, inError)
		}
	}
}

// BenchmarkSet_Bytes searches a tool's result of 4 KB, with many escapes and no credential.
func BenchmarkSet_Bytes(b *testing.B) {
	result := []byte(`"` + strings.Repeat(`\tif err != nil && n%2 == 0 {\n\t\treturn \"failed\"\n\t}\n`, 70) + `"`)
	b.SetBytes(int64(len(result)))

	for b.Loop() {
		mask.ForServer("https://a.example/mcp", map[string]string{"Authorization": "Bearer sk-0123456789abcdefghij"}).Bytes(result)
	}
}

// A credential of eight digits is as long as its mask, and the result must still be JSON.
func TestSet_JSON_sameLength(t *testing.T) {
	t.Parallel()
	const want = `"[********]"`
	if got := setOf("12345678").JSON([]byte(`[12345678]`)); string(got) != want {
		t.Errorf("got %s, want %s", got, want)
	}
}
