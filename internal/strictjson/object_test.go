package strictjson_test

import (
	"bytes"
	"encoding/json"
	"slices"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

// FuzzObject checks that an Object has the members, items and strings that encoding/json finds.
func FuzzObject(f *testing.F) {
	for _, text := range []string{
		` {"a": [{"b":"x\n\ud800"} , {"b":"\ud83d\ude00\u00e9"}], "\u0063": {}, "n": null, "z": [1]} `,
		`{"a":"\"\\\/\b\f\n\r\t\u0000\ufffd\\u0041","b":"\ud83d\ud83d\ude00\ude00\ud83d\n\ud83d\u0041\\"}`,
		`{"a":[{"a":1},{"a":1,"a":2}]}`, `"\u00e9"`, `{"a":[1 2]}`,
		strings.Repeat(`{"a":[`, 10) + `{"b":"deep"}` + strings.Repeat(`],"c":"d"}`, 10),
	} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		o := strictjson.Read(text)
		if want := strictjson.Valid(text) && bytes.TrimSpace(text)[0] == '{'; (o.Err() == nil) != want {
			t.Fatalf("%q: Read says %v", text, o.Err())
		}
		if o.Err() == nil {
			compareObject(t, o, text)
		}
	})
}

func compareObject(t *testing.T, o *strictjson.Object, raw []byte) {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(raw, &members); err != nil {
		t.Fatal(err)
	}
	for name, want := range members {
		if got, ok := o.Peek(name); ok == (want[0] == 'n') || ok && !bytes.Equal(got, want) {
			t.Fatalf("member %q of %s is %s", name, raw, got)
		}
		var text string
		var objects []map[string]json.RawMessage
		var items []json.RawMessage
		switch {
		case want[0] == '"' && json.Unmarshal(want, &text) == nil:
			if got := o.Text(name); got != text || strictjson.Unquote(want) != text {
				t.Fatalf("%s is unquoted as %q", want, got)
			}
		case want[0] == '{':
			compareObject(t, o.Object(name), want)
		case !bytes.Contains(want, []byte("null")) && json.Unmarshal(want, &objects) == nil:
			got := slices.Collect(o.Objects(name))
			if json.Unmarshal(want, &items) != nil || len(got) != len(items) {
				t.Fatalf("%s has %d items", want, len(got))
			}
			for i := range got {
				compareObject(t, got[i], items[i])
			}
		default:
			o.Take(name)
		}
	}
	for name := range o.Rest() {
		t.Fatalf("member %q of %s is left", name, raw)
	}
	if o.Err() != nil {
		t.Fatal(o.Err())
	}
}

// A literal is passed on to backends, some of which refuse half a surrogate pair.
func TestObject_LiteralsAreExact(t *testing.T) {
	t.Parallel()
	long := strings.Repeat("x", 1000)
	o := strictjson.Read([]byte(strings.ReplaceAll(
		`{"half":"*\ud83d","whole":"*\ud83d\ude00\n","reversed":"*\ude00\ud83d"}`, "*", long)))
	for _, name := range []string{"half", "reversed"} {
		if text := o.Text(name); !strings.HasPrefix(text, long+"\uFFFD") {
			t.Errorf("%s is decoded as %q", name, text)
		}
	}
	o.Text("whole")
	got := o.Literals()
	if len(got) != 1 || got[0].Text != long+"😀\n" || string(got[0].Quoted) != `"`+long+`\ud83d\ude00\n"` {
		t.Errorf("the literals are %q", got)
	}
}

// A list that is too long for the index doesn't hide the other members, and is refused as objects.
func TestObject_LongList(t *testing.T) {
	t.Parallel()
	o := strictjson.Read([]byte(`{"a":{"long":[` + strings.Repeat("{},", strictjson.MaxMembers) + `{}],"b":"c"}}`))
	a := o.Object("a")
	if got := a.Text("b"); got != "c" || o.Err() != nil {
		t.Fatalf("the member after the list is %q: %v", got, o.Err())
	}
	if slices.Collect(a.Objects("long")) != nil || fault.Of(o.Err()).Details["field"] != "a.long" {
		t.Errorf("the list gives %v", o.Err())
	}
}
