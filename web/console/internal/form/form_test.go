package form_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"strings"
	"testing"

	"github.com/nexixai/agentos/web/console/internal/form"
)

var fields = form.Fields{
	{Name: "n", Kind: form.Number, Null: true},
	{Name: "on", Kind: form.Flag},
	{Name: "ids", Kind: form.Words},
	{Name: "key", Kind: form.Secret},
	{Name: "h", Kind: form.Headers},
	{Name: "schema", Kind: form.JSON},
	{Name: "l.0.v", Anchor: true},
	{Name: "l.1.v", Anchor: true},
	{Name: "fixed", ReadOnly: true},
}

func TestApply(t *testing.T) {
	for _, c := range []struct {
		name, shown, present string
		edits                url.Values
		want                 string
	}{
		{"an empty list isn't null", `{"ids":[]}`, `{"ids":[]}`, nil, `{"ids":[]}`},
		{"another's change stays", `{"n":1,"on":true}`, `{"n":2,"on":true}`, url.Values{"on": nil}, `{"n":2,"on":false}`},
		{"no limit", `{"n":1}`, `{"n":1}`, url.Values{"n": {" "}}, `{"n":null}`},
		{"a blank secret stays", `{"key":"*"}`, `{"key":"*"}`, url.Values{"key": {" "}, "fixed": {"x"}}, `{"key":"*"}`},
		{"headers", `{}`, `{}`, url.Values{"h": {"x-a: b:c\r\n\r\n"}}, `{"h":{"X-A":"b:c"}}`},
		{"items", `{"l":[{"v":"a"}]}`, `{"l":[{"v":"a"}]}`, url.Values{"l.0.v": {""}, "l.1.v": {"b"}}, `{"l":[{"v":"b"}]}`},
	} {
		sent := fields.Values([]byte(c.shown))
		maps.Copy(sent, c.edits)
		if got, err := fields.Apply([]byte(c.shown), []byte(c.present), sent); string(got) != c.want || err != nil {
			t.Errorf("%s: got %s and %v, want %s", c.name, got, err, c.want)
		}
	}
}

func TestView_keepsInputWithoutSecrets(t *testing.T) {
	sent := url.Values{"n": {"12"}, "key": {"hunter2"}, "h": {"hunter2"}}
	_, err := fields.Apply([]byte(`{}`), []byte(`{}`), sent)
	got := fmt.Sprint(*fields.View([]byte(`{}`), sent, "tool.h", fmt.Sprint(err)))
	if strings.Contains(got, "hunter2") || !strings.Contains(got, "[12]") || !strings.Contains(got, "NAME: VALUE") {
		t.Errorf("got %s, want the number and the error, and no secret", got)
	}
}

func FuzzApply(f *testing.F) {
	f.Add(`{"l":{"0":[1]},"ids":7}`, "a: b")
	f.Fuzz(func(t *testing.T, definition, value string) {
		if !json.Valid([]byte(definition)) {
			return
		}
		sent := url.Values{}
		for _, f := range fields {
			sent.Set(f.Name, value)
		}
		if got, _ := fields.Apply([]byte(definition), []byte(definition), sent); !json.Valid(got) {
			t.Errorf("%s: got %s, want JSON", definition, got)
		}
	})
}
