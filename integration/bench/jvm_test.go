package bench

import (
	"os"
	"runtime"
	"testing"
)

func TestTimeOfCompilerThreadsIsCountedApart(t *testing.T) {
	const burn = 0.3
	runtime.LockOSThread() // never unlocked, so that the renamed thread ends with the test
	err := os.WriteFile("/proc/thread-self/comm", []byte("C2 CompilerThread0"), 0)
	if err != nil {
		t.Fatal(err)
	}
	had := statSeconds("/proc/thread-self/stat")
	for statSeconds("/proc/thread-self/stat") < had+burn {
		continue
	}
	spent := JVMSeconds(os.Getpid())
	total := cpuSeconds(os.Getpid())
	if spent.Compiling < burn {
		t.Errorf("compiling took %.2f s, want at least %.2f", spent.Compiling, burn)
	}
	if spent.Work > total-burn+0.001 {
		t.Errorf("work took %.2f s of %.2f, although %.2f were compiling", spent.Work, total, burn)
	}
}
