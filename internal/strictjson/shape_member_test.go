package strictjson_test

import (
	"testing"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/strictjson"
)

// quotas has a field for a member of the object in another one.
type quotas struct {
	Runs struct {
		Most int `json:"most"`
	} `json:"runs"`
	Waiting int `json:"-" member:"runs.waiting"`
}

func (q *quotas) UnmarshalJSON(b []byte) error {
	var v struct {
		Runs struct{ Most, Waiting int }
	}
	err := strictjson.Unmarshal(b, &v)
	q.Runs.Most, q.Waiting = v.Runs.Most, v.Runs.Waiting
	return err
}

func TestDecodeKnown_member(t *testing.T) {
	var q quotas
	if err := strictjson.DecodeKnown([]byte(`{"runs":{"most":1,"waiting":2}}`), &q); err != nil || q.Waiting != 2 {
		t.Errorf("%+v, %v", q, err)
	}
	for _, bad := range []string{`{"runs":{"other":1}}`, `{"waiting":1}`, `{"runs":{"waiting":"many"}}`} {
		if err := strictjson.DecodeKnown([]byte(bad), &q); !fault.Is(err, fault.InvalidRequest) {
			t.Errorf("%s: %v", bad, err)
		}
	}
}
