package strictjson_test

import (
	"encoding/json"
	"reflect"
	"testing"

	"github.com/nexixai/agentos/internal/strictjson"
)

func TestUnmarshalExact(t *testing.T) {
	const text = `{"small":[42,-0.10,1e3,0],"long":{"id":9007199254740993,"share":0.10000000000000000001},"far":[1e400,1e-400]}`
	want := map[string]any{
		"small": []any{42.0, -0.1, 1000.0, 0.0},
		"long":  map[string]any{"id": json.Number("9007199254740993"), "share": json.Number("0.10000000000000000001")},
		"far":   []any{json.Number("1e400"), json.Number("1e-400")},
	}

	var got map[string]any
	if err := strictjson.UnmarshalExact([]byte(text), &got); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %#v and %v, want %#v", got, err, want)
	}
}

func TestEqual(t *testing.T) {
	for pair, want := range map[[2]string]bool{
		{`{"a":42.0,"b":"é"}`, `{ "b":"\u00e9", "a":42 }`}: true,
		{`[1234567890123456789]`, `[1234567890123456789]`}: true,
		{`[1234567890123456789]`, `[1234567890123456788]`}: false,
		{`0.1`, `0.10000000000000000001`}:                  false,
		{`{`, `{`}:                                         false,
	} {
		if got := strictjson.Equal([]byte(pair[0]), []byte(pair[1])); got != want {
			t.Errorf("%s: got %t, want %t", pair, got, want)
		}
	}
}
