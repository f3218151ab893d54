// Package drill holds the state of a cluster that was restored or recovered as a rehearsal.
package drill

import "github.com/nexixai/agentos/storage"

// Key holds the state of a drill. Other clusters don't have it.
const Key = "cluster/drill"

// Active reports whether the cluster is a drill.
func Active(r storage.Reader) (bool, error) {
	raw, err := r.Get(Key)
	return raw != nil, err
}
