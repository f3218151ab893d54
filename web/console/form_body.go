package console

import (
	"errors"
	"io"
	"net/http"
	"net/url"
	"time"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/rawjson"
)

// The maximum sizes of forms, in bytes.
const (
	// maxForm is as much as the API takes as a body.
	maxForm = 1 << 20
	// maxUpload is for a form with files: the largest file that the API takes, and the other fields.
	maxUpload = maxUploadedFiles + maxForm
	// maxUploadedFiles is for the files of a form together.
	maxUploadedFiles = 16 << 20
	// maxSignIn is for the form that anybody may send, for which no memory is reserved.
	maxSignIn = 64 << 10
)

// The time allowed for receiving a form, as at the API: formPatience, plus one second for each formPace
// bytes of its size limit.
const (
	formPatience = 30 * time.Second
	formPace     = 64 << 10
)

// valueWeight is how many bytes are reserved for each JSON value in the fields of a form. It is more than
// at the API, because a page may show an input for each value.
const valueWeight = 512

// readForm reserves the memory for the request's form, and reads the form.
func (q *request) readForm() error {
	limit := int64(maxForm)
	parse := q.r.ParseForm
	switch {
	case q.page.open:
		limit = maxSignIn
	case q.page.files:
		limit = maxUpload
		parse = q.parseFiles
	}

	length := q.r.ContentLength
	if length > limit && q.page.files {
		return q.readWithoutFiles()
	}
	if length > limit {
		q.dropBody(q.r.Body)
		return errFormTooLarge(limit)
	}
	if length < 0 {
		length = limit
	}
	if q.page.files {
		length *= 2 // the parser has each file, and so has the call that passes the file on
	}
	if err := q.reserve(length); err != nil {
		q.dropBody(q.r.Body)
		return err
	}

	controller := http.NewResponseController(q.w)
	_ = controller.SetReadDeadline(time.Now().Add(formPatience + time.Duration(limit/formPace)*time.Second))
	body := q.r.Body
	q.r.Body = http.MaxBytesReader(q.w, body, limit)
	err := parse()
	if _, large := errors.AsType[*http.MaxBytesError](err); large {
		q.dropBody(body)
		if q.page.files {
			return errFilesTooLarge()
		}
		return errFormTooLarge(limit)
	}
	if err != nil {
		return fault.New(fault.InvalidRequest, "The form data is invalid.").Because(err)
	}

	_ = controller.SetReadDeadline(time.Time{})
	return q.reserve(int64(q.countValues()) * valueWeight)
}

func errFormTooLarge(limit int64) error {
	return fault.New(fault.PayloadTooLarge, "The form exceeds the size limit of %s. Nothing was changed.", size(limit))
}

func errFilesTooLarge() error {
	return fault.New(fault.PayloadTooLarge, "The files must total at most %s. Nothing was uploaded.",
		size(maxUploadedFiles)).With("field", "file")
}

// readWithoutFiles reads the other fields of a form whose files are too large, so that its page can return them.
func (q *request) readWithoutFiles() error {
	defer q.dropBody(q.r.Body)
	if err := q.reserve(maxForm); err != nil {
		return err
	}

	_ = http.NewResponseController(q.w).SetReadDeadline(time.Now().Add(formPatience))
	q.r.Body = http.MaxBytesReader(q.w, q.r.Body, 4*maxUpload)
	parts, err := q.r.MultipartReader()
	if err != nil {
		return errFormTooLarge(maxForm)
	}

	q.r.PostForm = url.Values{}
	q.uploadRefusal = errFilesTooLarge()
	for left := int64(maxForm); left > 0; left -= valueWeight {
		part, err := parts.NextPart()
		if errors.Is(err, io.EOF) {
			return q.reserve(int64(q.countValues()) * valueWeight)
		}
		if err != nil {
			return q.uploadRefusal
		}

		if part.FileName() == "" {
			text, _ := io.ReadAll(io.LimitReader(part, left)) // the next part fails too
			q.r.PostForm.Add(part.FormName(), string(text))
			left -= int64(len(text) + len(part.FormName()))
		}
	}
	return errFormTooLarge(maxForm)
}

// parseFiles reads a form that may have files, which stay in memory.
func (q *request) parseFiles() error {
	if err := q.r.ParseMultipartForm(maxUpload); !errors.Is(err, http.ErrNotMultipart) {
		return err
	}
	return nil
}

// countValues returns the number of JSON values in the form's fields.
func (q *request) countValues() (count int) {
	for _, texts := range q.r.PostForm {
		for _, text := range texts {
			count += rawjson.CountValues([]byte(text), len(text))
		}
	}
	return count
}

// dropBody reads the rest of a refused form, because browsers show no response while they still send.
func (q *request) dropBody(body io.Reader) {
	_ = http.NewResponseController(q.w).SetReadDeadline(time.Now().Add(5 * time.Second))
	_, _ = io.CopyN(io.Discard, body, 4*maxUpload)
}

// reserve reserves n bytes for the form of a signed-in user, until releaseForm.
func (q *request) reserve(n int64) error {
	if q.c.o.ReserveBody == nil || q.page.open {
		return nil
	}

	release, err := q.c.o.ReserveBody(q.session.TenantID, n)
	if err != nil {
		return err
	}
	q.releases = append(q.releases, release)
	return nil
}

// releaseForm returns the memory that is reserved for the form.
func (q *request) releaseForm() {
	for _, release := range q.releases {
		release()
	}
	q.releases = nil
}
