package a2a

// Wording identifies the text that came with a task's state, whatever the id of its message, which some
// agents make anew for each poll. It is "" without such a text.
func (t *Task) Wording() string {
	if !t.Explained || t.Status.Text == "" {
		return ""
	}
	return digest(t.Status.Text)
}
