package fault

import "errors"

// quoting marks an error whose text has another program's words, which may repeat a tenant's data.
type quoting struct {
	error
	summary string
}

// Unwrap returns the marked error.
func (q quoting) Unwrap() error { return q.error }

// Quoting marks the cause of an error that quotes another program. summary describes the failure
// without the quotation.
func Quoting(cause error, summary string) error { return quoting{cause, summary} }

// Summary returns what the log may say of err if that has a cause from Quoting, or else "".
func Summary(err error) string {
	q, _ := errors.AsType[quoting](err)
	return q.summary
}

// ForLog returns err, or its Summary if it has one.
func ForLog(err error) error {
	if summary := Summary(err); summary != "" {
		return errors.New(summary)
	}
	return err
}
