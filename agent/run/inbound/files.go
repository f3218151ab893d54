package inbound

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/nexixai/agentos/agent/event"
	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/note"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/agent/run/service"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/internal/textfile"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
	"github.com/nexixai/agentos/tenancy"
)

// A run with files is forwarded twice. The first forward passes every check of a run, but only
// reserves quota for the files. The origin then sends their bytes, and the second forward accepts
// the run and its files in one command.

// FilePolicy provides the rules for a caller's model calls. A model.Gateway is one.
type FilePolicy interface {
	RulesOf(ctx context.Context, c model.Caller) (model.Rules, error)
}

// filesField is where a forward describes its files.
const filesField = "forward.origin.files"

// inboundFiles is the part of an Inbound that only runs with files have.
type inboundFiles struct {
	// Files are in the order of the sender's descriptions.
	Files []file.Incoming `json:"files,omitempty"`
	// FilesRefused is set if the files may not be accepted. It is reported only if the run passes all
	// other checks, so that it says nothing about agents outside of the grant.
	FilesRefused *run.Error `json:"files_refused,omitempty"`
}

// maxUploads is how many runs of a grant may send their files at a time.
const maxUploads = 16

// takeUploadSlot counts a run whose files are about to be sent against the free slots of its grant,
// so that a partner reserves no more of the host's file quota than its runs could use.
func (in *Inbound) takeUploadSlot(tx storage.Tx, d time.Duration) (key string, err error) {
	g, err := state.ReadGrant(tx, in.Create.TenantID, &in.Origin)
	if err != nil {
		return "", err
	}
	free := int64(maxUploads)
	if in.MaxRuns != nil {
		free = min(free, *in.MaxRuns-g.Runs)
	}
	key = g.Uploads + in.Create.RunID
	var expired []string
	err = tx.Scan(storage.Prefix(g.Uploads), func(other string, until []byte) bool {
		if ms, _ := strconv.ParseInt(string(until), 10, 64); ms <= tx.Now().UnixMilli() {
			expired = append(expired, strings.Clone(other))
		} else if other != key {
			free--
		}
		return true
	})
	if err != nil {
		return "", err
	}
	if free <= 0 {
		return "", fault.New(fault.RateLimited,
			"The grant's limit on concurrent runs has been reached; retry later. Runs that are still uploading files count "+
				"towards the limit.").
			With("limit", "grant.max_concurrent_runs").After(time.Second)
	}
	for _, other := range expired {
		tx.Delete(other)
	}
	tx.Set(key, strconv.AppendInt(nil, tx.Now().Add(d).UnixMilli(), 10))
	return key, nil
}

// localFileID returns the id that a file of the origin's run has here. Whatever id a partner names, it
// can only reach what it has sent with this run.
func localFileID(o *run.Origin, runID, theirs string) string {
	const ordered = len(id.File) + 10 // the prefix and the time, by which files are listed
	own := id.Derive(id.File, run.Hash(o.PeeringID, o.TenantID, runID, theirs), 0)
	return id.Derive(id.File, runID, 0)[:ordered] + own[ordered:]
}

// ReceivePiece stores the piece at offset of a file that a run of the origin has announced, and
// returns how many bytes of the file are there.
func (s *Service) ReceivePiece(ctx context.Context, o run.Origin, tenantID, runID, fileID string, offset int64, piece []byte) (received int64, index uint64, err error) {
	if s.files == nil {
		return 0, 0, service.ErrNoFiles()
	}
	return s.files.Append(ctx, tenantID, localFileID(&o, runID, fileID), offset, piece)
}

// localizeFiles validates the descriptions of an arrival's files, and replaces the sender's ids in
// its input by those that the files get here.
func (s *Service) localizeFiles(ctx context.Context, a *Arrival) error {
	in := &a.Request.Input
	if len(a.Described) == 0 && !in.HasFiles() {
		return nil
	}
	if in.SetDefaults(); len(a.Described) > model.MaxFiles {
		return fault.Invalid(filesField, "The run has %d files, which exceeds the limit of %d.", len(a.Described), model.MaxFiles)
	}
	if err := in.Validate(); err != nil {
		return err
	}
	described := make(map[string]*file.File, len(a.Described))
	for i, d := range a.Described {
		if err := d.Validate(fmt.Sprintf("%s[%d]", filesField, i)); err != nil {
			return err
		}
		described[d.ID] = &file.File{Name: d.Name, MediaType: d.MediaType, Bytes: d.Bytes}
		if file.IsOffice(d.MediaType) { // inspectEach reads its text
			described[d.ID] = &file.File{Name: d.Name, MediaType: file.OfficeText}
		}
		d.ID = localFileID(&a.Origin, a.RunID, d.ID)
		a.Files = append(a.Files, file.Incoming{Description: d})
	}
	anyType := func() bool { return s.runs.TakesAnyFile(ctx, a.By.Auth.TenantID, a.AgentID) }
	err := service.CheckFiles(in, anyType, func(fileID string) (*file.File, error) {
		if f := described[fileID]; f != nil {
			return f, nil
		}
		return nil, fault.Invalid(filesField, "The input references a file that is missing from forward.origin.files.")
	})
	if err != nil {
		return err
	}
	if len(in.FileIDs()) != len(a.Described) {
		return fault.Invalid(filesField, "forward.origin.files must list each input file exactly once, and no other files.")
	}
	for i := range in.Messages {
		for j := range in.Messages[i].Content {
			if p := &in.Messages[i].Content[j]; p.Type != run.TextPart {
				p.FileID = localFileID(&a.Origin, a.RunID, p.FileID)
			}
		}
	}
	if s.files == nil {
		return service.ErrNoFiles()
	}
	return nil
}

// inspectFiles verifies the files that have arrived, and applies this side's policy to what is
// known of all of them.
func (s *Service) inspectFiles(ctx context.Context, a *Arrival) error {
	if len(a.Files) == 0 {
		return nil
	}
	err := s.inspectEach(ctx, a)
	switch f := fault.Of(err); {
	case err == nil:
	case f.Code == fault.PolicyBlocked || f.Code == fault.InvalidRequest:
		a.FilesRefused = &run.Error{Code: string(f.Code), Message: f.Message, Details: f.Details}
	default:
		return err
	}
	return nil
}

func (s *Service) inspectEach(ctx context.Context, a *Arrival) error {
	rules, err := s.inboundRules(ctx, a)
	if err != nil {
		return err
	}

	room := model.MaxFileText
	for i := range a.Files {
		f := &a.Files[i]
		text, err := s.files.Verify(ctx, a.Create.TenantID, f)
		if err == nil && len(text) > 0 && file.IsOffice(f.MediaType) {
			text, err = s.officeText(ctx, a, f, text)
		}
		if err != nil {
			return err
		}
		if room -= len(text); room < 0 {
			return fault.Invalid(filesField, "The texts of the attached files must total at most %d bytes.", model.MaxFileText)
		}
		if rules == nil {
			continue
		}
		if binary, ok := rules.(model.FileRules); ok && !file.IsText(f.MediaType) {
			if _, err := binary.Files(); err != nil {
				return fault.New(fault.PolicyBlocked, "The policy of %s does not allow images or PDFs; remove the file %q.",
					s.org, f.Name).Because(err)
			}
		}
		if len(text) == 0 {
			continue
		}
		_, _, err = rules.Texts([]string{string(textfile.Convert(text, ""))}, "files")
		if fault.Is(err, fault.PolicyBlocked) { // which rule it was is this side's own matter
			return fault.New(fault.PolicyBlocked, "The policy of %s blocks the content of file %q.", s.org, f.Name).Because(err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// inboundRules returns the rules that the run's model calls would have here, or nil if there are none.
func (s *Service) inboundRules(ctx context.Context, a *Arrival) (model.Rules, error) {
	if s.filePolicy == nil {
		return nil, nil
	}
	caller := model.Caller{Auth: a.By.Auth, AgentID: a.AgentID}
	err := storage.Find(ctx, s.store, storage.Read{}, func(r storage.Snapshot) (err error) {
		if caller.Tenant, err = s.commands.tenants.Tenant(r, a.Create.TenantID); err != nil || a.Create.Forwarding != nil {
			return err
		}
		local, err := s.commands.agents.Agent(r, a.Create.TenantID, a.AgentID)
		if err == nil {
			caller.PolicyID = local.PolicyID
		}
		return err
	})
	if fault.Is(err, fault.NotFound) {
		return nil, nil // the command refuses the run
	}
	if err != nil {
		return nil, err
	}
	rules, err := s.filePolicy.RulesOf(ctx, caller)
	if fault.Is(err, fault.NotFound) { // the message would name the ruleset
		err = fault.New(fault.PolicyBlocked, "The policy of %s does not currently allow files.", s.org).Because(err)
	}
	return rules, err
}

var errFilesMissing = errors.New("run: the forwarded run's input files have not been uploaded yet")

// admitWithFiles is admitInbound for a run that may have files. If their bytes are missing, it
// only reserves quota for them, and returns how many bytes of each are there.
func (c *Commands) admitWithFiles(tx storage.Tx, in *Inbound) (received []int64, err error) {
	if len(in.Files) == 0 {
		return nil, c.admitInbound(tx, in)
	}
	err = storage.Attempt(tx, func() error { return c.admitInbound(tx, in) })
	if !errors.Is(err, errFilesMissing) {
		return nil, err
	}
	err = storage.Attempt(tx, func() (err error) {
		received, err = in.expectFiles(tx)
		return err
	})
	return received, err
}

func (in *Inbound) adoptFiles(tx storage.Tx, st *state.State) error {
	if no := in.FilesRefused; no != nil {
		return &fault.Error{Code: fault.Code(no.Code), Message: no.Message, Details: no.Details}
	}
	a := &in.Create
	by := tenancy.By{TenantID: a.TenantID, Principal: a.Principal, CorrelationID: a.CorrelationID}
	for i := range in.Files {
		if adopted, err := file.Adopt(tx, by, in.Origin.Name(), &in.Files[i]); err != nil {
			return err
		} else if !adopted {
			return errFilesMissing
		}
	}
	if err := st.KeepFiles(tx, a.Files); err != nil {
		return err
	}
	st.Save(tx)
	return nil
}

// expectFiles reserves quota for all files of the run, and notes that they belong to it.
func (in *Inbound) expectFiles(tx storage.Tx) (received []int64, err error) {
	a := &in.Create
	tenant, err := tenancy.GetTenant(tx, a.TenantID)
	if err != nil {
		return nil, err
	}
	key := note.Key(&in.Origin, a.RunID)
	k, err := state.FindRecord[note.Note](tx, key)
	if err != nil {
		return nil, err
	}
	if k == nil {
		k = new(note.Note)
	}
	within := time.Duration(min(in.RemainingMS, file.UploadTime().Milliseconds())) * time.Millisecond
	slot, err := in.takeUploadSlot(tx, within)
	if err != nil {
		return nil, err
	}
	k.Expected, k.Brief = &note.ExpectedFiles{TenantID: a.TenantID, IDs: a.Files, Slot: slot}, true
	if err := k.Save(tx, key); err != nil {
		return nil, err
	}
	for i := range in.Files {
		f := &in.Files[i].Description
		if there, err := file.Find(tx, a.TenantID, f.ID); err != nil {
			return nil, err
		} else if there != nil { // of an earlier run with this id
			return nil, errForeignRun()
		}
		n, err := file.Reserve(tx, tenant, f, a.EventID, within)
		if fault.Is(err, fault.QuotaExceeded) {
			return nil, in.errFileQuota(*tenant.Quotas.Storage.MaxFileBytes)
		}
		if err != nil {
			return nil, err
		}
		received = append(received, n)
	}
	return received, nil
}

// errFileQuota names the limit, but not what others have used of it.
func (in *Inbound) errFileQuota(limit int64) error {
	var needed int64
	for i := range in.Files {
		needed += in.Files[i].Charge()
	}
	return fault.New(fault.QuotaExceeded,
		"The run's files (%d bytes) would exceed the receiving organisation's file quota of %d bytes.", needed, limit).
		With("reason", event.FileQuota).With("needed", needed).With("limit", limit)
}

// officeText returns the text that a model gets of an Office file, or nil if the file is only passed on.
func (s *Service) officeText(ctx context.Context, a *Arrival, f *file.Incoming, content []byte) ([]byte, error) {
	if s.runs.TakesAnyFile(ctx, a.Create.TenantID, a.AgentID) {
		return nil, nil
	}

	text, err := s.files.AsText(ctx, a.Create.TenantID, model.File{Name: f.Name, MediaType: f.MediaType, Data: content})
	return text.Data, err
}
