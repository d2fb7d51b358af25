package alert

import "fmt"

// Code is the error code in an error response of Alertmanager's API.
type Code int32

// Error codes for a body of alerts.
const (
	// CodeParse means that the body is not JSON, or has values of the wrong type.
	CodeParse Code = 400
	// CodeTooLarge means that the body exceeds the size limit.
	CodeTooLarge Code = 413
	// CodeRequired means that the body, or the labels of an alert, are missing.
	CodeRequired Code = 602
)

// BodyError reports that a body, or an alert in it, violates the API's schema.
type BodyError struct {
	Code Code
	// Offset is the position in the body in bytes, or -1 if it is unknown.
	Offset  int64
	message string
	cause   error
}

// Error returns the message for the client, worded as in Alertmanager.
func (e *BodyError) Error() string { return e.message }

// Unwrap returns the cause, or nil.
func (e *BodyError) Unwrap() error { return e.cause }

func parseError(offset int64, cause error) *BodyError {
	return &BodyError{
		Code: CodeParse, Offset: offset, cause: cause,
		message: fmt.Sprintf(`parsing alerts body from "" failed, because %s`, cause),
	}
}

func requiredError(name string) *BodyError {
	return &BodyError{Code: CodeRequired, Offset: -1, message: name + " in body is required"}
}
