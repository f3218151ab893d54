package jsondiff_test

import (
	"encoding/json"
	"testing"

	"github.com/nexixai/agentos/internal/jsondiff"
)

func TestCompare(t *testing.T) {
	plain := func(text string) jsondiff.Value { return jsondiff.Value{Whole: []byte(text), Shown: []byte(text)} }
	secret := func(value string) jsondiff.Value {
		return jsondiff.Value{Whole: []byte(`{"c":{"h":{"k":"` + value + `"}}}`), Shown: []byte(`{"c":{"h":{"k":"*"}}}`)}
	}
	for _, c := range []struct {
		name          string
		before, after jsondiff.Value
		want          string
	}{
		{"order, escapes and null", plain(`{"a":"<","b":[1.0],"c":null}`), plain(`{"b":[1],"a":"\u003c"}`), `[]`},
		{"skipped only at the top", plain(`{"at":1,"a":{"at":1}}`), plain(`{"at":2,"a":{"at":2}}`), `[{"member":"a.at","before":1,"after":2}]`},
		{"an empty object counts", plain(`{"c":{}}`), plain(`{"c":{"oauth":{}}}`), `[{"member":"c.oauth","after":{}}]`},
		{"an empty list isn't null", plain(`{"l":null}`), plain(`{"l":[]}`), `[{"member":"l","after":[]}]`},
		{"a schema's escapes", plain(`{"x_schema":{"a":"<"}}`), plain(`{"x_schema":{ "a": "\u003c" }}`), `[]`},
		{
			"a schema's order", plain(`{"x_schema":{"a":1,"b":2}}`), plain(`{"x_schema":{"b":2,"a":1}}`),
			`[{"member":"x_schema","before":{"a":1,"b":2},"after":{"b":2,"a":1}}]`,
		},
		{"the same secret", secret("one"), secret("one"), `[]`},
		{"another secret", secret("one"), secret("two"), `[{"member":"c.h.k","secret":true}]`},
		{"a new secret", jsondiff.Value{}, secret("one"), `[{"member":"c.h.k","secret":true}]`},
		{"a secret in what is replaced", secret("one"), plain(`{"c":3}`), `[{"member":"c","secret":true}]`},
	} {
		if got, err := json.Marshal(jsondiff.Compare(c.before, c.after, []string{"at"})); err != nil || string(got) != c.want {
			t.Errorf("%s: %s, %v; want %s", c.name, got, err, c.want)
		}
	}
}
