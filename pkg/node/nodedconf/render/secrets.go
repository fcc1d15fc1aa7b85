package render

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"text/template"
)

// A SecretSource is a Source that has the secrets of the node. With any other, a template gets
// a placeholder for each secret.
type SecretSource interface {
	// Secret returns a value. Its errors have no value in them, and not the name.
	Secret(name string) (string, error)
}

// UsesSecrets reports whether a template is valid, and calls the function secret anywhere.
func UsesSecrets(text string) bool {
	if Check("", text) != nil {
		return false
	}
	others := (&functions{}).table()
	delete(others, "secret")
	_, err := template.New("").Funcs(others).Parse(text)
	return err != nil
}

// A secretError is a failure of the function secret.
type secretError struct {
	name  string
	cause error
}

func (e secretError) Error() string {
	return fmt.Sprintf("cannot read the secret %q: %v", e.name, e.cause)
}

func (f *functions) secret(name string) (string, error) {
	source, ok := f.source.(SecretSource)
	if !ok {
		return "[secret " + name + "]", f.spend(len(name))
	}
	value, err := source.Secret(name)
	if err != nil {
		return "", secretError{name, err}
	}
	f.sawSecret = true
	return value, f.spend(len(value))
}

// withoutSecrets cuts an error of a template's execution down to its position if it may quote a
// secret. Everybody can read these errors.
func (f *functions) withoutSecrets(err error, text string) error {
	if !f.sawSecret {
		return err
	}
	position := "template"
	// Up to the first such mark, the error quotes only the template.
	if action, _, found := strings.Cut(err.Error(), ">: "); found {
		position = action + ">"
	}
	failed, ok := errors.AsType[secretError](err)
	if ok && strings.Contains(text, strconv.Quote(failed.name)) {
		return fmt.Errorf("%s: %w", position, failed)
	}
	return fmt.Errorf("%s: the reason is hidden because it may quote a secret", position)
}
