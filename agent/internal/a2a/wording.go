package a2a

import "strings"

// Wording identifies the message that came with a task's state, whatever its id, which some agents make
// anew for each poll. It is "" without such a message, or if that is empty.
func (t *Task) Wording() string {
	if !t.Explained || t.Status.empty() {
		return ""
	}

	parts := []string{t.Status.Text}
	for _, data := range t.Status.Data {
		parts = append(parts, string(data))
	}
	for _, f := range t.Status.Files {
		address, _, _ := strings.Cut(f.URL, "?") // a signature may be new in each poll
		parts = append(parts, f.Name, address, string(f.Content))
	}
	return digest(parts...)
}
