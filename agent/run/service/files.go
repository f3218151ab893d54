package service

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/agent/run/internal/state"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
)

// inputFiles is the feature of organisations that take runs with files.
const inputFiles = "input_files"

// checkFiles returns an error if the input names a file that doesn't exist, or that the agent can't take.
func (s *Service) checkFiles(ctx context.Context, a *CreateArgs, in *run.Input) error {
	if !in.HasFiles() {
		return nil
	}
	if s.files == nil {
		return ErrNoFiles()
	}
	anyType := func() bool {
		if a.Candidate != nil {
			return a.Candidate.OnlyTool != ""
		}
		return s.TakesAnyFile(ctx, a.TenantID, a.AgentID)
	}
	return CheckFiles(in, anyType, func(fileID string) (*file.File, error) {
		f, _, err := s.files.Get(ctx, storage.Read{}, a.TenantID, fileID)
		if a.ResumeOf != "" && fault.Is(err, fault.NotFound) {
			err = state.ErrNotResumable("files_lost", "its file "+fileID+" has been deleted")
		}
		if err != nil || !file.IsOffice(f.MediaType) || anyType() {
			return f, err
		}

		text, err := s.files.Readable(ctx, a.TenantID, fileID)
		return &file.File{Name: text.Name, MediaType: text.MediaType, Bytes: text.Bytes}, err
	})
}

// TakesAnyFile reports whether an agent may take files that no model reads: it asks none, or isn't
// known here. Whoever gets the files in the end checks their types.
func (s *Service) TakesAnyFile(ctx context.Context, tenantID, agentID string) bool {
	asksModel := false
	err := s.store.View(ctx, storage.Read{}, func(r storage.Snapshot) error {
		own, err := s.commands.agents.Agent(r, tenantID, agentID)
		asksModel = err == nil && own.OnlyTool == ""
		return err
	})
	return err != nil || !asksModel
}

// CheckFiles checks the types and sizes of the files that the input names. get is called once for each.
// anyType is asked whether a file that no model reads may pass.
func CheckFiles(in *run.Input, anyType func() bool, get func(fileID string) (*file.File, error)) error {
	known := make(map[string]*file.File)
	var total fileBytes
	for i := range in.Messages {
		for j, p := range in.Messages[i].Content {
			if p.Type == run.TextPart {
				continue
			}
			field := fmt.Sprintf("input.messages[%d].content[%d]", i, j)
			f := known[p.FileID]
			if f == nil {
				var err error
				if f, err = get(p.FileID); err != nil {
					return withField(err, field+".file_id")
				}
				known[p.FileID] = f
			}
			if p.Type == run.ImagePart && !file.IsImage(f.MediaType) {
				return fault.Invalid(field+".type", "%s has type %s; an image must be PNG, JPEG, GIF or WebP.", f.Name, f.MediaType)
			}
			if err := file.CheckReadable(field+".file_id", f.Name, f.MediaType); err != nil && !anyType() {
				return err
			}
			total = total.plus(f)
		}
	}
	if !total.fits() {
		kind, size, limit := "text files", total.text, model.MaxFileText
		if total.binary > model.MaxFileBytes {
			kind, size, limit = "images and PDFs", total.binary, model.MaxFileBytes
		}
		return fault.New(fault.PayloadTooLarge, "The attached %s total %d bytes, which exceeds the limit of %d.",
			kind, size, limit).With("field", "input.messages")
	}
	return nil
}

// fileBytes sums up the sizes of images and PDFs, and those of texts.
type fileBytes struct{ binary, text int64 }

func (b fileBytes) plus(f *file.File) fileBytes {
	if file.IsText(f.MediaType) {
		return fileBytes{b.binary, b.text + f.Bytes}
	}
	return fileBytes{b.binary + f.Bytes, b.text}
}

func (b fileBytes) fits() bool { return b.binary <= model.MaxFileBytes && b.text <= model.MaxFileText }

// ErrNoFiles returns the error for an input with files at a node that stores none.
func ErrNoFiles() error {
	return fault.New(fault.UnsupportedCapability, "This node does not support input files; send their content as text.").
		With("missing", []string{inputFiles}).With("candidates", []string{})
}

// confineFiles changes the options of a placed child whose files could leave the organisation own
// without permission, and reports whether it has. placing is the error of the placement.
func (o *ChildOptions) confineFiles(a *CreateArgs, placing error, own string) bool {
	unplaced := fault.Is(placing, fault.UnsupportedCapability) // a peer may only lack the feature for files
	mayLeave := unplaced || a.Forwarding != nil
	if !o.FilesWithinOrganization || len(a.Files) == 0 || o.Organization == own || !mayLeave {
		return false
	}

	if !unplaced && a.Forwarding.Target().Organization == own {
		o.Organization = own // which also binds the fallbacks and replacements
		return true
	}

	o.FilesOf = nil
	if o.HistoryOf != "" {
		o.HistoryOf += "/without-files" // earlier turns may have the files
	}
	return true
}

// keptByFiles says what to do if no place can take the run because of its files.
func (a *CreateArgs) keptByFiles(err error) error {
	told := *fault.Of(err)
	missing, _ := told.Details["missing"].([]string)
	if len(a.Files) == 0 || !slices.ContainsFunc(missing, func(what string) bool { return strings.HasSuffix(what, inputFiles) }) {
		return err
	}
	told.Message = "Files can't be sent to the organisation that hosts this agent until both clusters have finished " +
		"upgrading (feature input_files). Send the content as text, or choose another agent."
	return &told
}

// withField adds the field of a file that is missing or can't be read.
func withField(err error, field string) error {
	f := fault.Of(err)
	if f.Code != fault.NotFound && f.Details["field"] != "file_id" {
		return err
	}
	return fault.New(f.Code, "%s", f.Message).With("field", field)
}

// LatestFiles returns the latest files of a conversation that still exist and fit into one input
// together, oldest first.
func LatestFiles(r storage.Reader, tenantID string, messages []model.Message) (ids []string, err error) {
	var total fileBytes
	for _, m := range slices.Backward(messages) {
		for _, named := range slices.Backward(m.Files) {
			if len(ids) == model.MaxFiles || slices.Contains(ids, named.ID) {
				continue
			}
			f, err := file.Find(r, tenantID, named.ID)
			if err != nil {
				return nil, err
			}
			if f != nil && total.plus(f).fits() {
				total, ids = total.plus(f), append(ids, f.ID)
			}
		}
	}
	slices.Reverse(ids)
	return ids, nil
}
