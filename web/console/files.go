package console

import (
	"cmp"
	"net/http"
	"net/url"
	"slices"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/api/client"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/web/console/internal/ui"
)

const (
	// maxFiles is how many files are counted, and shownFiles how many of the newest a page shows.
	maxFiles, shownFiles = 5000, 200
	// leastFile is what the node counts for the smallest file, in bytes.
	leastFile = 4 << 10
)

// filesView is the view of files.html.
type filesView struct {
	Files []client.File // the newest first
	Count int
	More  bool // there are more than were counted
	Used  int64
	Limit *int64 // nil: unlimited, or not known to the reader
}

// Percent is the used part of the quota.
func (v filesView) Percent() int64 {
	if v.Limit == nil || *v.Limit <= 0 {
		return 100
	}
	return min(v.Used/max(*v.Limit/100, 1), 100)
}

// State is the class of the quota's meter.
func (v filesView) State() string {
	if v.Percent() >= 90 {
		return "is-high"
	}
	return ""
}

func (q *request) listFiles() error {
	ctx := q.r.Context()
	var v filesView
	for cursor := ""; ; {
		page, err := q.api.Files().Page(ctx, cursor, client.MaxLimit)
		if err != nil {
			return err
		}
		v.Files = append(v.Files, page.Items...)
		if cursor = page.Next; cursor == "" {
			break
		}
		if v.More = len(v.Files) >= maxFiles; v.More {
			break
		}
	}
	for _, f := range v.Files {
		v.Used += max(f.Bytes, leastFile)
	}
	v.Count = len(v.Files)
	v.Files = v.Files[max(v.Count-shownFiles, 0):]
	slices.Reverse(v.Files)
	if q.c.o.Operators && q.rights().May("tenants:admin") {
		quotas, err := q.api.GetQuotas(ctx, q.session.TenantID)
		if err != nil && !fault.Is(err, fault.Forbidden) && !fault.Is(err, fault.NotFound) {
			return err
		}
		if err == nil {
			v.Limit = quotas.MaxFileBytes
		}
	}
	return q.show("files.html", "Files", v)
}

// resultFiles returns the files of a run's output, which may be nil.
func resultFiles(runID string, out *client.Text) []file.Description {
	if out == nil {
		return nil
	}
	return file.Results(runID, out.Artifacts)
}

// uploaded is a file of a form. Created is false if the node already had the file.
type uploaded struct {
	*client.File
	Created bool
}

// upload uploads the files of the form that was sent. With an error, it returns those before the refused one.
func (q *request) upload() (all []uploaded, err error) {
	charset := q.form("charset")
	uploads, err := q.ui().Uploads()
	if err = cmp.Or(err, ui.CheckEncoding(charset)); err != nil {
		return nil, err
	}

	for _, u := range uploads {
		var answer client.Answer
		mediaType := file.TextType(u.Name, textfile.UnlessUTF8(u.Content, charset))
		made, err := q.api.With(client.Call{Answer: &answer}).CreateFileAs(q.r.Context(), u.Name, mediaType, u.Content)
		if err != nil && fault.Of(err).Details["reason"] == file.ReasonCharset {
			err = fault.Invalid("charset", "The encoding of %.200q is not %s. Choose its encoding and send it again, or save it as UTF-8.",
				u.Name, cmp.Or(charset, "Unicode"))
		}
		if err != nil {
			return all, err
		}
		all = append(all, uploaded{made, !answer.Replayed()})
	}
	return all, nil
}

func (q *request) addFiles() error {
	made, err := q.upload()
	if err == nil && len(made) == 0 {
		err = fault.Invalid("file", "Choose a file first.")
	}
	if err != nil {
		return q.again(err, Root+"files", (*request).listFiles)
	}
	return q.redirect(Root + "files")
}

// saveFile sends the bytes of a file, with the headers by which the API keeps browsers from showing or executing them.
func (q *request) saveFile() error {
	a, err := q.api.Do(q.r.Context(), client.Request{Method: http.MethodGet, Path: "/v1/files/" + url.PathEscape(q.r.PathValue("file_id")) + "/content", Slow: true})
	if err != nil {
		return err
	}
	h := q.w.Header()
	h.Set("Content-Type", "application/octet-stream")
	h.Set("Content-Disposition", "attachment")
	for _, name := range []string{"Content-Type", "Content-Disposition", "Content-Security-Policy"} {
		if value := a.Header.Get(name); value != "" {
			h.Set(name, value)
		}
	}
	_, _ = q.w.Write(a.Body) // the browser may be gone
	return nil
}

// deleteFile deletes a file that no unfinished run needs.
func (q *request) deleteFile() error {
	if err := q.api.DeleteFile(q.r.Context(), q.r.PathValue("file_id")); err != nil {
		return q.again(err, Root+"files", (*request).listFiles)
	}
	return q.redirect(Root + "files")
}
