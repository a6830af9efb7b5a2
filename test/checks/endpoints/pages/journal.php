<?php
// Records the progress of a page in a file that the test reads.
function record(string $line): void
{
    file_put_contents(getenv('JOURNALS') . '/' . basename($_GET['job']), "$line\n", FILE_APPEND | LOCK_EX);
}
