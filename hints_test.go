package kolk

import (
	"errors"
	"fmt"
	"strings"
	"testing"
)

func TestRewordedErrorsKeepTheirCauses(t *testing.T) {
	for _, cause := range []error{fmt.Errorf("%w; run `plan`", ErrIncompatible), &TopicError{Remedy: "run `plan`"}} {
		err := reworded(cause, strings.NewReplacer("`plan`", "`shop plan`").Replace)
		if !errors.Is(err, cause) || !strings.HasSuffix(err.Error(), "run `shop plan`") {
			t.Errorf("%v has become %v", cause, err)
		}
	}
}
