package service

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/nexixai/agentos/agent/file"
	"github.com/nexixai/agentos/agent/run"
	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/model"
	"github.com/nexixai/agentos/storage"
)

// inputFiles is the feature of organisations that take runs with files.
const inputFiles = "input_files"

// checkFiles returns an error if the input names a file that doesn't exist, or that no model could get.
func (s *Service) checkFiles(ctx context.Context, tenantID string, in *run.Input) error {
	if !in.HasFiles() {
		return nil
	}
	if s.files == nil {
		return ErrNoFiles()
	}
	return CheckFiles(in, func(fileID string) (*file.File, error) {
		f, _, err := s.files.Get(ctx, storage.Read{}, tenantID, fileID)
		return f, err
	})
}

// CheckFiles checks the types and sizes of the files that the input names. get is called once for each.
func CheckFiles(in *run.Input, get func(fileID string) (*file.File, error)) error {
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
			if err := fits(p.Type, f, field); err != nil {
				return err
			}
			total = total.plus(f)
		}
	}
	if !total.fits() {
		return fault.New(fault.PayloadTooLarge, "The images and PDFs of the messages have %d bytes, and the texts %d; there may be %d and %d. Leave some out.",
			total.binary, total.text, model.MaxFileBytes, model.MaxFileText).With("field", "input.messages")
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
	return fault.New(fault.UnsupportedCapability, "The input names files, and this node takes none; send their text.").
		With("missing", []string{inputFiles}).With("candidates", []string{})
}

// keptByFiles says what to do if no place can take the run because of its files.
func (a *CreateArgs) keptByFiles(err error) error {
	told := *fault.Of(err)
	missing, _ := told.Details["missing"].([]string)
	if len(a.Files) == 0 || !slices.ContainsFunc(missing, func(what string) bool { return strings.HasSuffix(what, inputFiles) }) {
		return err
	}
	told.Message = "The run names files, and the organisation that hosts this agent takes none (feature input_files): " +
		"one of the two clusters has to finish its upgrade. Send their text, or choose another agent."
	return &told
}

// withField adds the field that a file is missing for.
func withField(err error, field string) error {
	if !fault.Is(err, fault.NotFound) {
		return err
	}
	return fault.New(fault.NotFound, "%s", fault.Of(err).Message).With("field", field)
}

// fits returns an error if a part of this type can't be the file.
func fits(partType string, f *file.File, field string) error {
	switch {
	case file.IsImage(f.MediaType):
		return nil
	case partType == run.ImagePart:
		return fault.Invalid(field+".type", "%s is %s; an image is a PNG, JPEG, GIF or WebP.", f.Name, f.MediaType)
	case file.IsPDF(f.MediaType), file.IsText(f.MediaType):
		return nil
	}
	return fault.Invalid(field+".file_id", "%s is %s; models take images, PDFs and texts in UTF-8. Convert it first.", f.Name, f.MediaType)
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
