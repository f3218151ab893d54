package a2a

import (
	"encoding/json"
	"slices"
	"time"

	"github.com/nexixai/agentos/internal/rawjson"
)

// withoutBadTimestamp returns a response without the timestamp of its task's status, unless that follows
// RFC 3339. The SDK would reject the whole response. The task is at the top or in the member result, and
// in either place it may be wrapped in the member task.
func withoutBadTimestamp(response []byte) []byte {
	isBad := func(m rawjson.Member) bool {
		return m.Name == "timestamp" && json.Unmarshal(m.Value, new(time.Time)) != nil
	}
	return withoutMembers(response, []string{"result", "task", "status"}, isBad)
}

// withoutMembers deletes members from the object at the end of path. Each name in path but the last
// is skipped if there is no such member. Anything but an object is returned as it is.
func withoutMembers(object []byte, path []string, deletes func(rawjson.Member) bool) []byte {
	members, err := rawjson.Members(object)
	if err != nil {
		return object
	}

	if len(path) == 0 {
		return rawjson.Object(slices.DeleteFunc(members, deletes))
	}

	for i, m := range members {
		if at := slices.Index(path, m.Name); at >= 0 {
			members[i].Value = withoutMembers(m.Value, path[at+1:], deletes)
		}
	}
	return rawjson.Object(members)
}
