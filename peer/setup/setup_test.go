package setup_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/nexixai/agentos/peer/setup"
)

func newToken() setup.Token {
	return setup.NewToken(setup.Target{ClusterID: "clu_1", Member: "a:8422", Host: "b:8422", StackID: "stk_b"})
}

// A token survives being copied from a terminal, and no part of one is accepted or printed.
func TestToken(t *testing.T) {
	token := newToken()
	text := token.Encode()

	got, err := setup.ParseToken(" " + text[:50] + "\r\n  " + text[50:] + "\n")
	if err != nil || got != token {
		t.Errorf("got %v, %v, want %v", got, err, token)
	}

	for end := range len(text) {
		if _, err := setup.ParseToken(text[:end]); err == nil {
			t.Errorf("got no error for the first %d bytes, want one", end)
		}
	}

	if got, want := fmt.Sprintf("%v %#v", token, token), token.String()+" "+token.String(); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Only the unaltered token opens a bundle.
func TestBundle_boundToToken(t *testing.T) {
	token := newToken()
	bundle := setup.Bundle{
		Settings: map[string]string{"mode": "prod"},
		Files:    []setup.File{{Setting: "seal-key-file", Name: "keys/seal.key", Data: []byte("secret")}},
	}
	sealed, err := token.Seal(bundle)
	if err != nil {
		t.Fatal(err)
	}

	if got, err := token.Open(sealed); err != nil || !reflect.DeepEqual(got, bundle) {
		t.Errorf("got %v, %v, want %v", got, err, bundle)
	}

	for name, alter := range map[string]func(*setup.Token){
		"secret":  func(other *setup.Token) { *other = newToken() },
		"cluster": func(other *setup.Token) { other.ClusterID = "clu_2" },
		"host":    func(other *setup.Token) { other.Host = "c:8422" },
		"name":    func(other *setup.Token) { other.StackID = "stk_c" },
	} {
		other := token
		alter(&other)
		if _, err := other.Open(sealed); err == nil || bytes.Equal(other.Key(), token.Key()) {
			t.Errorf("another %s: got the same keys, want others", name)
		}
	}
}

func TestBundle_limits(t *testing.T) {
	for _, name := range []string{"", ".", "..", "../x", "/etc/x", "keys/../../x", "keys//x", "x\n", strings.Repeat("x", 256)} {
		plain, _ := json.Marshal(setup.Bundle{Files: []setup.File{{Name: name}}})
		if _, err := setup.DecodeBundle(plain); err == nil {
			t.Errorf("got no error for the name %q, want one", name)
		}
	}

	large := setup.Bundle{Files: []setup.File{{Name: "ca.pem", Data: make([]byte, setup.MaxSealed)}}}
	if _, err := newToken().Seal(large); err == nil || !strings.Contains(err.Error(), "ca.pem") {
		t.Errorf("got %v, want an error that names the file", err)
	}
}

func FuzzParseToken(f *testing.F) {
	for _, text := range []string{newToken().Encode(), "ajn_", "ajn_e30", "ajs_x"} {
		f.Add(text)
	}

	f.Fuzz(func(t *testing.T, text string) {
		token, err := setup.ParseToken(text)
		if err != nil {
			return
		}
		if again, err := setup.ParseToken(token.Encode()); err != nil || again != token {
			t.Errorf("got %v, %v, want %v", again, err, token)
		}
	})
}

func FuzzDecodeBundle(f *testing.F) {
	f.Add([]byte(`{"settings":{"mode":"prod"},"files":[{"setting":"seal-key-file","name":"keys/seal.key","data":"AA=="}]}`))
	f.Add([]byte(`{"files":[{"name":"../x"}]}`))

	f.Fuzz(func(t *testing.T, plain []byte) {
		bundle, _ := setup.DecodeBundle(plain)
		for _, name := range bundle.Names() {
			if !strings.HasPrefix(filepath.Join("/config", name), "/config/") {
				t.Errorf("got the name %q, want one below the directory", name)
			}
		}
	})
}
