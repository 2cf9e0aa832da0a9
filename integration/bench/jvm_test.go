package bench

import (
	"os"
	"runtime"
	"testing"
)

const ownThread = "/proc/thread-self/"

// burn keeps the calling thread busy for some CPU seconds.
func burn(seconds float64) {
	until := statSeconds(ownThread+"stat") + seconds
	for statSeconds(ownThread+"stat") < until {
		continue
	}
}

func TestTimeOfCompilerThreadsIsCountedApart(t *testing.T) {
	const seconds, rounding = 0.3, 0.05
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	burn(seconds)
	ordinary := JVMSeconds(os.Getpid())
	if ordinary.Compiling != 0 || ordinary.Work < seconds-rounding {
		t.Fatalf("without a compiler: %+v, want only work, of at least %.2f s", ordinary, seconds)
	}

	name, err := os.ReadFile(ownThread + "comm")
	if err != nil {
		t.Fatal(err)
	}
	rename := func(name string) {
		err := os.WriteFile(ownThread+"comm", []byte(name), 0)
		if err != nil {
			t.Fatal(err)
		}
	}
	rename("C2 CompilerThread0")
	defer rename(string(name[:len(name)-1])) // without the newline
	renamed, total := JVMSeconds(os.Getpid()), cpuSeconds(os.Getpid())
	if renamed.Compiling < seconds-rounding || renamed.Work > total-seconds+rounding {
		t.Errorf("as a compiler: %+v of %.2f s, want at least %.2f s moved to Compiling", renamed, total, seconds)
	}
}

func TestBrokersCompilerIsNeitherBrokerNorOtherCPU(t *testing.T) {
	var r Result
	r.spent(meter{}, meter{own: 1, driver: 2, brokers: JVMTime{Work: 4, Compiling: 8}, machine: 31})
	if r.CPU != 1 || r.BrokerCPU != 4 || r.BrokerJIT != 8 || r.OtherCPU != 16 {
		t.Errorf("own %v, brokers %v, their JIT %v, other %v; want 1, 4, 8, 16", r.CPU, r.BrokerCPU, r.BrokerJIT, r.OtherCPU)
	}
}
