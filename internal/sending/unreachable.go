package sending

import "errors"

type unreachable struct{ error }

func (e unreachable) Unwrap() error { return e.error }

// MarkUnreachable returns err, with the same text, as an error for which Unreachable holds.
func MarkUnreachable(err error) error { return unreachable{err} }

// Unreachable reports whether err says that this node has no working connection to a server. Another
// node may have one. It doesn't say whether the request was sent.
func Unreachable(err error) bool {
	_, ok := errors.AsType[unreachable](err)
	return ok
}
