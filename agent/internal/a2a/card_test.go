package a2a_test

import (
	"crypto/ed25519"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/url"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/nexixai/agentos/agent/internal/a2a"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/mask"
)

const (
	home = "https://travel.example"
	// canonical is in the form of RFC 8785.
	canonical = `{"description":"<Trips> é","name":"Travel","supportedInterfaces":` +
		`[{"protocolBinding":"JSONRPC","protocolVersion":"1.0","url":"https://travel.example/rpc"}]}`
)

var encode = base64.RawURLEncoding.EncodeToString

func keyOf(seed byte) ed25519.PrivateKey {
	return ed25519.NewKeyFromSeed(append(make([]byte, 31), seed))
}

func jwkOf(key ed25519.PrivateKey) string {
	return fmt.Sprintf(`{"kty":"OKP","crv":"Ed25519","x":%q}`, encode(key.Public().(ed25519.PublicKey)))
}

// signed returns card with a signature of payload.
func signed(key ed25519.PrivateKey, header, payload, card string) string {
	protected := encode([]byte(header))
	signature := ed25519.Sign(key, []byte(protected+"."+encode([]byte(payload))))
	return fmt.Sprintf(`{"signatures":[{"protected":%q,"signature":%q}],%s`, protected, encode(signature), card[1:])
}

// outcome returns the interface that is chosen of a card, or the reason why it is refused.
func outcome(card string, o a2a.Options) string {
	c, err := a2a.DecodeCard([]byte(card), o)
	if err != nil {
		return fmt.Sprint(fault.Of(err).Details["reason"])
	}
	return c.Binding + " " + c.ProtocolVersion + " " + c.URL
}

// A card is masked after it has been verified, and keeps the key that its URL repeats from the tool's.
func TestDecodeCard_credentials(t *testing.T) {
	const inURL, inHeader = "url-0123456789abcdef", "header-0123456789abcdef"
	card := strings.NewReplacer("<Trips> é", inURL+" "+inHeader, "/rpc", "/rpc?code="+inURL).Replace(canonical)

	keys, err := a2a.ParseKeys(jwkOf(keyOf(1)))
	if err != nil {
		t.Fatal(err)
	}
	o := a2a.Options{URL: home + "?code=" + inURL, Keys: keys}
	o.Credentials = mask.ForServer(o.URL, map[string]string{"X-Key": inHeader})

	got, err := a2a.DecodeCard([]byte(signed(keyOf(1), `{"alg":"EdDSA"}`, card, card)), o)
	if err != nil || got.Description != "******** ********" || got.URL != home+"/rpc?code="+inURL {
		t.Errorf("got %+v and %v, want a masked description and the whole URL", got, err)
	}
}

func TestDecodeCard(t *testing.T) {
	at := func(url string) string { return fmt.Sprintf(`{"name":"a","url":%q}`, url) }
	for card, want := range map[string]string{
		"\uFEFF" + canonical:                  "JSONRPC 1.0 https://travel.example/rpc",
		at("https://TRAVEL.example:443/a"):    "JSONRPC 0.3 https://TRAVEL.example:443/a",
		at("https://api.example:8443/"):       "JSONRPC 0.3 https://api.example:8443/",
		at("https://api.example/"):            "card_other_host",
		at("http://api.example:8443/"):        "card_other_host",
		at("http://travel.example:443/"):      "card_other_host",
		at("https://travel.example:444/"):     "card_other_host",
		at("https://travel.example.example/"): "card_other_host",
		at("https://me@travel.example/"):      "card_unsupported",
		at("http://0.0.0.0:8001/invoke"):      "JSONRPC 0.3 https://travel.example/invoke",
		at("http://[::]:8080/invoke?v=1"):     "JSONRPC 0.3 https://travel.example/invoke?v=1",
		at("http://localhost:9999/"):          "JSONRPC 0.3 https://travel.example/",
		at("http://127.0.0.1"):                "JSONRPC 0.3 https://travel.example",
		at("http://localhost.example/"):       "card_other_host",
		at("/rpc"):                            "card_unsupported",
		at(strings.Repeat("x", a2a.MaxCard)):  "card_too_large",
		`[]`:                                  "card_invalid",
		`{}`:                                  "card_invalid",
		`{"name":"a","url":"https://travel.example/old","securitySchemes":{"b":7},"securityRequirements":[{"b":[]}],` +
			`"supportedInterfaces":[{"url":"travel.example:50051","protocolBinding":"GRPC"},` +
			`{"url":"https://travel.example/2","protocolBinding":"JSONRPC","protocolVersion":"2.0"},` +
			`{"url":"https://travel.example/new","protocolBinding":"HTTP+JSON"}]}`: "HTTP+JSON 1.0 https://travel.example/new",
		`{"capabilities":{"extensions":[{"uri":"urn:x","required":true}]},` + canonical[1:]: "card_unsupported",
	} {
		if got := outcome(card, a2a.Options{URL: home, Hosts: []string{"api.example:8443"}}); got != want {
			t.Errorf("%.200s: got %s, want %s", card, got, want)
		}
	}
}

func TestDecodeCard_Signatures(t *testing.T) {
	const header, valid = `{"alg":"EdDSA","kid":"one"}`, "JSONRPC 1.0 https://travel.example/rpc"
	key, other := keyOf(1), keyOf(2)
	keys, err := a2a.ParseKeys(jwkOf(key))
	if err != nil {
		t.Fatal(err)
	}
	replace := func(old, by string) string { return strings.Replace(canonical, old, by, 1) }
	const old = `{"name":"Travel","url":"https://travel.example/old"}`
	for name, c := range map[string]struct{ card, want string }{
		"as served":       {signed(key, header, canonical, canonical), valid},
		"other spelling":  {signed(key, header, canonical, replace(`"<Trips> é",`, "\"\\u003cTrips> \\u00e9\" ,\r\n")), valid},
		"empty members":   {signed(key, header, canonical, replace(`"name"`, `"skills":[],"iconUrl":"","name"`)), valid},
		"unsigned":        {canonical, "card_signature"},
		"altered":         {signed(key, header, canonical, replace("Trips", "Traps")), "card_signature"},
		"its own key":     {signed(other, `{"alg":"EdDSA","jwk":`+jwkOf(other)+"}", canonical, canonical), "card_signature"},
		"no algorithm":    {signed(key, `{"alg":"none"}`, canonical, canonical), "card_signature"},
		"repeated member": {signed(key, header, canonical, replace(`"name"`, `"name":"Other","name"`)), "card_invalid"},
		"unsigned url":    {signed(key, header, `{"name":"Travel"}`, old), "card_unsupported"},
	} {
		if got := outcome(c.card, a2a.Options{URL: home, Keys: keys}); got != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

func TestParseKeys(t *testing.T) {
	key := keyOf(1)
	public, _ := x509.MarshalPKIXPublicKey(key.Public())
	private, _ := x509.MarshalPKCS8PrivateKey(key)
	text := string(pem.EncodeToMemory(&pem.Block{Type: "PUBLIC KEY", Bytes: public}))
	for text, want := range map[string]int{
		"\uFEFF" + strings.ReplaceAll(text, "\n", "\r\n"):                                  1,
		`{"keys":[` + jwkOf(key) + "," + jwkOf(keyOf(2)) + "]}":                            2,
		text + string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})): 0,
		fmt.Sprintf(`{"d":%q,%s`, encode(key.Seed()), jwkOf(key)[1:]):                      0,
		`{"kty":"oct","k":"c2VjcmV0"}`:                                                     0,
		"{}":                                                                               0,
		"hello":                                                                            0,
	} {
		if keys, err := a2a.ParseKeys(text); len(keys) != want || (err == nil) != (want > 0) {
			t.Errorf("%q: %d keys, %v", text, len(keys), err)
		}
	}
}

// FuzzDecodeCard checks that an accepted card is small, names the allowed host, and, if it had to be
// signed, says what was signed.
func FuzzDecodeCard(f *testing.F) {
	keys, _ := a2a.ParseKeys(jwkOf(keyOf(1)))
	f.Add(canonical)
	f.Add(signed(keyOf(1), `{"alg":"EdDSA"}`, canonical, canonical))
	f.Add(`{"name":"a","skills":[null,{"name":"b"}],"additionalInterfaces":[{"url":"https://travel.example","transport":"JSONRPC"}]}`)
	f.Add("null")
	f.Fuzz(func(t *testing.T, card string) {
		for _, keys := range [][]a2a.Key{nil, keys} {
			c, err := a2a.DecodeCard([]byte(card), a2a.Options{URL: home, Keys: keys})
			if err != nil {
				if !fault.Is(err, fault.InvalidRequest) {
					t.Fatalf("error without a code: %v", err)
				}
				continue
			}
			target, err := url.Parse(c.URL)
			stored, _ := json.Marshal(c)
			if err != nil || strings.ToLower(target.Hostname()) != "travel.example" || target.Scheme != "https" ||
				len(stored) > 128<<10 || !utf8.ValidString(c.Description) || keys != nil && c.Description != "<Trips> é" {
				t.Fatalf("accepted %+v", c)
			}
		}
	})
}
