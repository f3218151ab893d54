package file

import (
	"cmp"
	"encoding/base64"
	"net/url"
	"strings"

	"github.com/nexixai/agentos/internal/fault"
	"github.com/nexixai/agentos/internal/id"
	"github.com/nexixai/agentos/model"
)

// Inline is a file that a request to a model contains. It is checked like an upload, and isn't
// stored. Its methods return the file in the gateway's form, or an error that names Field.
type Inline struct {
	// Field is the path of the member that has the content.
	Field string
	// Name and MediaType are what the client says about the file; both may be empty.
	Name, MediaType string
	// Image requires the file to be an image.
	Image bool
}

// FromURL decodes a data URL (RFC 2397). Other URLs are refused: the node fetches nothing for a
// model call, and policy couldn't see what a vendor fetches.
func (in Inline) FromURL(dataURL string) (model.File, error) {
	header, content, ok := strings.Cut(dataURL, ",")
	if !ok || !IsDataURL(header) {
		return model.File{}, fault.Invalid(in.Field,
			"%s must be a data URL (data:image/png;base64,…). Remote URLs are not supported.", in.Field)
	}
	mediaType, encoded := strings.CutSuffix(header[len("data:"):], ";base64")
	in.MediaType = cmp.Or(mediaType, in.MediaType)
	if encoded {
		return in.FromBase64(content)
	}
	text, err := url.PathUnescape(content)
	if err != nil {
		return model.File{}, fault.Invalid(in.Field, "%s has an invalid percent escape.", in.Field)
	}
	return in.FromBytes([]byte(text))
}

// FromData decodes content that is either a data URL or plain base64.
func (in Inline) FromData(content string) (model.File, error) {
	if IsDataURL(content) {
		return in.FromURL(content)
	}
	return in.FromBase64(content)
}

// IsDataURL reports whether s has the scheme of a data URL.
func IsDataURL(s string) bool {
	const scheme = "data:"
	return len(s) >= len(scheme) && strings.EqualFold(s[:len(scheme)], scheme)
}

// FromBase64 decodes base64, with or without padding and line breaks.
func (in Inline) FromBase64(encoded string) (model.File, error) {
	content, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(encoded, "=\r\n"))
	if err != nil {
		return model.File{}, fault.Invalid(in.Field, "%s isn't valid base64.", in.Field)
	}
	return in.FromBytes(content)
}

// FromBytes returns the file with this content, which it keeps. A text is converted to UTF-8.
func (in Inline) FromBytes(content []byte) (model.File, error) {
	switch {
	case len(content) == 0:
		return model.File{}, fault.Invalid(in.Field, "%s is empty.", in.Field)
	case len(content) > MaxBytes:
		return model.File{}, fault.New(fault.PayloadTooLarge, "The file must be at most %d bytes.", MaxBytes).
			With("limit", MaxBytes).With("field", in.Field)
	}

	look := inspector{declared: in.MediaType, name: in.Name}
	look.add(content)
	f := File{Name: in.Name}
	if err := look.describe(&f); err != nil {
		return model.File{}, fault.Of(err).With("field", in.Field)
	}

	if in.Image && !IsImage(f.MediaType) {
		return model.File{}, fault.Invalid(in.Field, "%s has type %s; an image must be PNG, JPEG, GIF or WebP.",
			in.Field, f.MediaType)
	}
	if err := CheckReadable(in.Field, in.Field, f.MediaType); err != nil && !IsOffice(f.MediaType) {
		return model.File{}, err
	}
	if IsText(f.MediaType) {
		content = f.text(content)
	}

	inline := model.File{Name: inlineName(in.Name, f.MediaType), MediaType: f.MediaType}
	inline.SetData(content)
	return inline, nil
}

// Reference returns the reference to an uploaded file, which the gateway resolves.
func Reference(field, fileID string) (model.File, error) {
	if !id.Valid(fileID) {
		return model.File{}, fault.Invalid(field, "%s must be the id of a file from POST /v1/files.", field)
	}
	return model.File{ID: fileID}, nil
}

// CheckReadable returns an error unless models take files of this media type. They take an Office file
// only as the text that Service.Text returns.
func CheckReadable(field, name, mediaType string) error {
	if IsImage(mediaType) || IsPDF(mediaType) || IsText(mediaType) {
		return nil
	}
	return fault.Invalid(field, "%s has the unsupported type %s; convert it to an image, PDF, DOCX, XLSX, PPTX or text.",
		name, mediaType)
}

// inlineName returns the client's name for a file, or a generic one if that is missing or unusable.
func inlineName(name, mediaType string) string {
	if clean, err := cleanName(name); err == nil {
		return clean
	}
	switch {
	case IsImage(mediaType):
		return "image." + strings.TrimPrefix(mediaType, "image/")
	case IsPDF(mediaType):
		return "document.pdf"
	}
	return "document" + cmp.Or(officeExtension(mediaType), ".txt")
}
