<?php
// Installs WordPress, and prints the ID of a scheduled post that is due.
define('WP_INSTALLING', true);
require __DIR__ . '/blog/wp-load.php';
require ABSPATH . 'wp-admin/includes/upgrade.php';

wp_install('Blog', 'admin', 'admin@example.com', false);
$id = wp_insert_post(['post_title' => 'News', 'post_status' => 'future', 'post_date' => '2100-01-01 00:00:00']);

// WordPress would publish a post with a past date at once, so the date and its event are moved afterwards.
$due = time() - 60;
$date = gmdate('Y-m-d H:i:s', $due);
$wpdb->update($wpdb->posts, ['post_date' => $date, 'post_date_gmt' => $date], ['ID' => $id]);
wp_clear_scheduled_hook('publish_future_post', [$id]);
wp_schedule_single_event($due, 'publish_future_post', [$id]);
echo $id;
