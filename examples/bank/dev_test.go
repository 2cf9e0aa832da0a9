package main

import "os"

// The results are in stores, so nothing is printed. A failed record would end the process.
func Example_dev() {
	os.Args = []string{"bank", "dev", "input.jsonl"}
	main()
	// Output:
}
