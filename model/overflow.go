package model

import "errors"

// Overflows reports whether a call was refused because its input is too long: for the model's
// context, or for the tenant's limit per request. The same call can succeed with a shorter input.
func Overflows(err error) bool {
	if _, long := errors.AsType[*tooLong](err); long {
		return true
	}
	return errors.Is(err, errOverflow)
}

// errOverflow is the cause of the gateway's own refusals of an input that is too long.
var errOverflow = errors.New("the input is too long")
