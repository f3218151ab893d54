package a2a

import (
	"slices"

	"github.com/nexixai/agentos/internal/rawjson"
)

// withoutTimestamp returns a response without the timestamp of its task's status. The node doesn't
// use it, and the SDK rejects the whole response unless it follows RFC 3339. The task is at the top
// or in the member result, and in either place it may be wrapped in the member task.
func withoutTimestamp(response []byte) []byte {
	return withoutMember(response, []string{"result", "task", "status"}, "timestamp")
}

// withoutMember deletes a member from the object at the end of path. Each name in path but the last
// is skipped if there is no such member. Anything but an object is returned as it is.
func withoutMember(object []byte, path []string, name string) []byte {
	members, err := rawjson.Members(object)
	if err != nil {
		return object
	}

	if len(path) == 0 {
		return rawjson.Object(slices.DeleteFunc(members, func(m rawjson.Member) bool { return m.Name == name }))
	}

	for i, m := range members {
		if at := slices.Index(path, m.Name); at >= 0 {
			members[i].Value = withoutMember(m.Value, path[at+1:], name)
		}
	}
	return rawjson.Object(members)
}
