package lockstep

import (
	"fmt"
	"runtime"
	"strings"
	"testing"
)

func TestAPanicOrAnExitOfWorkIsAFailure(t *testing.T) {
	for expected, end := range map[string]func(){"panicked: broken": func() { panic("broken") }, "Goexit": runtime.Goexit} {
		if err := guarded(func() error { end(); return nil }); !strings.Contains(fmt.Sprint(err), expected) {
			t.Errorf("expected %q, got %v", expected, err)
		}
	}
}
