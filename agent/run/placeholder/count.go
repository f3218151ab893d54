package placeholder

import (
	"encoding/json"
	"slices"
	"strconv"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/rawjson"
)

// countMember says how many placeholders are left. It stands beside an output, which receipts cover.
const countMember = "unrestored_placeholders"

// withCount returns a restored payload with the number of the placeholders that are left in it.
func (x *Restorer) withCount(t event.Type, body json.RawMessage) json.RawMessage {
	count := func(path ...string) int {
		value := body
		for _, name := range path {
			value = state.JSONMember(value, name)
		}
		return x.answers.Unrestored(rawjson.TextOrRaw(value))
	}

	switch t {
	case event.RunWaiting:
		return setCount(count("calls"))(body)
	case event.ModelCompleted:
		return member("policy_outcome", setCount(count("output", "message", "content")))(body)
	}
	return setCount(count("output", "text"))(body)
}

// setCount returns the edit that gives an object the count n. It replaces the executor's own count,
// which includes the placeholders that have just been restored.
func setCount(n int) edit {
	isCount := func(m rawjson.Member) bool { return m.Name == countMember }
	return func(object json.RawMessage) json.RawMessage {
		members, err := rawjson.Members(object)
		unchanged := n == 0 && !slices.ContainsFunc(members, isCount)
		if err != nil || len(members) == 0 || unchanged {
			return object
		}

		members = slices.DeleteFunc(members, isCount)
		if n > 0 {
			members = append(members, rawjson.Member{Name: countMember, Value: json.RawMessage(strconv.Itoa(n))})
		}
		return rawjson.Object(members)
	}
}
