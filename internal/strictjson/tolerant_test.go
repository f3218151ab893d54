package strictjson_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

type message struct {
	Items []struct {
		A, B, C, D, E, F, G, H string
	} `json:"items"`
	Raw  json.RawMessage `json:"raw"`
	Any  any             `json:"any"`
	Name string          `json:"name"`
}

func manyTimes(item string) string { return "[" + strings.Repeat(item+",", 50_000) + item + "]" }

// Nothing that encoding/json overlooks may hide a list from the limit.
func TestDecodeTolerant_refusesEmptyItems(t *testing.T) {
	deep := strings.Repeat("[", 100) + strings.Repeat("]", 100)
	for _, text := range []string{
		`{"items":` + manyTimes(`{}`) + `}`,
		`{"items":` + manyTimes(`0`) + `}`,
		`{"ITEM\u017f":` + manyTimes(`{}`) + `}`,
		`{"name":1,"name":"` + "\xff" + `","raw":` + deep + `,"items":[],"items":` + manyTimes(`{}`) + `}`,
		`{"any":[` + manyTimes(`{}`) + `]}`,
	} {
		if err := strictjson.DecodeTolerant([]byte(text), new(message)); !errors.Is(err, strictjson.ErrExpansion) {
			t.Errorf("%.60q: got %v, want ErrExpansion", text, err)
		}
	}
}

func TestDecode_expansion(t *testing.T) {
	err := strictjson.Decode([]byte(`{"items":`+manyTimes(`{}`)+`}`), new(message))
	if !fault.Is(err, fault.InvalidRequest) || fault.Of(err).Details["field"] != "items" {
		t.Errorf("got %v, want an error for the field items", err)
	}

	innocent := []byte(`{"items":` + manyTimes(`{"A":"a"}`) + `,"raw":` + manyTimes(`{}`) + `,"any":` + manyTimes(`0`) + `}`)
	for _, decode := range []func([]byte, any) error{strictjson.Decode, strictjson.DecodeTolerant} {
		var m message
		if err := decode(innocent, &m); err != nil || len(m.Items) != 50_001 {
			t.Errorf("got %d items and %v, want all items", len(m.Items), err)
		}
	}
}

// DecodeTolerant decodes what encoding/json does, unless it refuses the text's size.
func FuzzDecodeTolerant(f *testing.F) {
	for _, text := range []string{`{"items":[{"a":"x"},7],"Name":1}`, `{"any":{"a":[{}]},"any":0}`, `{"items":[{]}`, `{"items":{"\ud800":[`} {
		f.Add([]byte(text))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		text = append(text, strings.Repeat(" ", 2<<10)...) // a short text isn't measured
		var got, want message
		err := strictjson.DecodeTolerant(text, &got)
		if errors.Is(err, strictjson.ErrExpansion) {
			return
		}

		wantErr := json.Unmarshal(text, &want)
		if (err == nil) != (wantErr == nil) || !reflect.DeepEqual(got, want) {
			t.Fatalf("%q: got %+v, %v; want %+v, %v", text, got, err, want, wantErr)
		}
	})
}
