package jsonkv_test

import (
	"encoding/json"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage/jsonkv"
)

type embedded struct{ Tags []string }

type nested struct {
	embedded
	At       time.Time
	Raw      json.RawMessage
	Empty    []int
	Pair     [1]*int
	Any      any
	Children []*nested
	ByName   map[string]nested
}

// No caller sees what another has done to its result, or the result for other bytes or another type.
func TestDecodeRecent(t *testing.T) {
	raw := []byte(`{"Tags":["a"],"At":"2026-01-01T00:00:00Z","Raw":[1],"Empty":[],"Pair":[1],"Any":[[1]],` +
		`"Children":[{"Tags":["b"]}],"ByName":{"c":{"Tags":["c"]}}}`)
	var want nested
	if err := json.Unmarshal(raw, &want); err != nil {
		t.Fatal(err)
	}
	for range 3 {
		got, err := jsonkv.DecodeRecent[nested]("key", raw)
		if err != nil || !reflect.DeepEqual(*got, want) {
			t.Fatalf("got %+v, %v", got, err)
		}
		got.Tags[0], got.Raw[1], *got.Pair[0], got.Children[0].Tags[0], got.ByName["c"].Tags[0] = "x", '2', 2, "x", "x"
		got.Any.([]any)[0].([]any)[0], got.ByName["d"] = 2, nested{}
	}
	for _, tag := range []byte("az") {
		raw[len(`{"Tags":["`)] = tag
		if got, err := jsonkv.DecodeRecent[embedded]("key", raw); err != nil || got.Tags[0] != string(tag) {
			t.Errorf("got %+v, %v; want %c", got, err, tag)
		}
	}
	if _, err := jsonkv.DecodeRecent[embedded]("key", raw[1:]); err == nil {
		t.Error("damaged JSON was decoded")
	}
}

// A large record is decoded once too, and large records together take a bounded amount of memory.
func TestDecodeRecent_Large(t *testing.T) {
	raw := []byte(`{"Tags":["` + strings.Repeat("x", 1<<20) + `"]}`)
	isDecoded := func(key string) bool {
		before := jsonkv.Decodings()
		if got, err := jsonkv.DecodeRecent[embedded](key, raw); err != nil || len(got.Tags[0]) != 1<<20 {
			t.Fatalf("got %d tags, %v", len(got.Tags), err)
		}
		return jsonkv.Decodings() > before
	}

	isDecoded("first")
	if isDecoded("first") {
		t.Error("the same record was decoded again")
	}

	for i := range 12 {
		isDecoded(strconv.Itoa(i))
	}
	if !isDecoded("first") {
		t.Error("a record was kept beside 12 MiB of newer ones")
	}
}
