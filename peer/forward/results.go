package forward

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/strictjson"
	"github.com/nexixai/agentos/peer/registry"
)

// Results stores the files that executors return.
type Results interface {
	SaveResult(context.Context, file.Result) (*file.Description, error)
}

// downloadSilence is how long the download of a file may make no progress. The executor may have to
// fetch the file from its bucket.
const downloadSilence = 30 * time.Second

// resultTime limits the download of one file.
const resultTime = 5 * time.Minute

// resultsOf returns the files that the payload of run.completed lists.
func resultsOf(runID string, payload []byte) []file.Description {
	var completed struct{ Output run.Output }
	if !bytes.Contains(payload, []byte(`"artifacts"`)) || strictjson.DecodeTolerant(payload, &completed) != nil {
		return nil
	}
	return file.Results(runID, completed.Output.Artifacts)
}

// fetchResults copies the files of a run's output from its executor. The run ends here only afterwards,
// so that whoever sees it completed, and pays for it, can download them. It returns the files that have
// got values, by the ids that they have at the executor.
func (r *relay) fetchResults(peer *registry.Peer, files []file.Description) (restored map[string]file.Description, err error) {
	if r.f.o.Results == nil || len(files) == 0 {
		return nil, nil
	}

	room := int64(file.MaxResultBytes) // which is left for values
	for i, d := range files {
		if i == file.MaxResults || d.Bytes <= 0 || d.Bytes > room {
			return nil, &event.Rejection{Reason: event.Malformed, Detail: "an output file is empty, or the output files exceed the " +
				"size or count limit"}
		}
		room -= d.Bytes
	}

	restored = make(map[string]file.Description)
	for _, d := range files {
		content, err := r.download(peer, &d)
		if no, ok := errors.AsType[*refusal](err); ok && no.status == http.StatusMethodNotAllowed {
			r.log().Warn("cannot download the run's output files: the peer's AgentOS version is too old")
			return nil, nil
		} else if err != nil {
			return nil, err
		}

		result := file.Result{
			TenantID: r.run.TenantID, RunID: r.run.RunID, Name: d.Name, MediaType: d.MediaType, Content: content,
			ForPartner: r.run.Origin != "", Paid: true, Owner: r.run.Auth.Owner(),
		}
		r.run.Answers.RestoreFile(&result, d.Bytes+room)
		room -= int64(len(result.Content)) - d.Bytes

		var saved *file.Description
		err = r.store(func() (err error) {
			saved, err = r.f.o.Results.SaveResult(r.ctx, result)
			return err
		})
		if err != nil {
			return nil, err
		}

		if saved.ID != d.ID || result.Name != d.Name {
			restored[d.ID] = *saved
		}
	}
	return restored, nil
}

func (r *relay) download(peer *registry.Peer, d *file.Description) ([]byte, error) {
	ctx, cancel := context.WithTimeout(r.ctx, resultTime)
	defer cancel()

	c := r.f.to(r.run, peer, http.MethodGet, runPath+r.run.RunID+"/files/"+d.ID, nil)
	c.MaxResponse = file.MaxResultBytes + 1 // so that a longer one is found to differ, and isn't fetched again
	response, timer, err := r.callWithTimer(ctx, c, downloadSilence)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, refusalOf(response)
	}
	content, err := io.ReadAll(io.LimitReader(progressReader{response.Body, timer}, d.Bytes+1))
	if err != nil {
		return nil, err
	}
	r.liveness.seen(r.f.o.Now())
	if sum := sha256.Sum256(content); int64(len(content)) != d.Bytes || hex.EncodeToString(sum[:]) != d.SHA256 {
		return nil, &event.Rejection{Reason: event.Malformed, Detail: "an output file does not match its metadata"}
	}
	return content, nil
}

// progressReader restarts a download's timer at each read.
type progressReader struct {
	io.Reader
	timer *time.Timer
}

// Read implements io.Reader.
func (p progressReader) Read(into []byte) (int, error) {
	p.timer.Reset(downloadSilence)
	return p.Reader.Read(into)
}
