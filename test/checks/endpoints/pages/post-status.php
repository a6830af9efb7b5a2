<?php
require __DIR__ . '/blog/wp-load.php';

echo get_post_status((int) $_GET['id']);
