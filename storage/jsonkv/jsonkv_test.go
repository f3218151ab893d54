package jsonkv_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/storage/jsonkv"
)

type empty struct{ storage.Reader }

func (empty) Get(string) ([]byte, error) { return nil, nil }

func TestSet(t *testing.T) {
	tx, v := storage.NewGroup(empty{}, time.Now()), json.RawMessage(`"<"`)
	if err := jsonkv.Set(tx, "escaped", v); err != nil {
		t.Fatal(err)
	}
	if err := jsonkv.SetVerbatim(tx, "verbatim", v); err != nil {
		t.Fatal(err)
	}
	for key, want := range map[string]string{"escaped": `"\u003c"`, "verbatim": `"<"`} {
		if got, _ := tx.Get(key); string(got) != want {
			t.Errorf("%s holds %s, want %s", key, got, want)
		}
	}
}

func TestFind(t *testing.T) {
	tx := storage.NewGroup(empty{}, time.Now())
	tx.Set("good", []byte("7"))
	tx.Set("damaged", []byte("{"))
	if n, err := jsonkv.Find[int](tx, "good"); err != nil || n == nil || *n != 7 {
		t.Errorf("a record: %v, %v", n, err)
	}
	if n, err := jsonkv.Find[int](tx, "missing"); err != nil || n != nil {
		t.Errorf("no record: %v, %v", n, err)
	}
	if n, err := jsonkv.Find[int](tx, "damaged"); n != nil || err == nil || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("a damaged record: %v, %v", n, err)
	}
}
