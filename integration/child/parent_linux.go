package child

import "syscall"

// endsWithParent has the kernel kill the child when the starting thread ends.
func endsWithParent(attr *syscall.SysProcAttr) { attr.Pdeathsig = syscall.SIGKILL }
