module xcron

go 1.27
