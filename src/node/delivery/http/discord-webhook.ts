const DISCORD_ORIGIN = /^https?:\/\/(?:(?:ptb|canary)\.)?discord(?:app)?\.com\.?(?::\d+)?$/;
const OLD_WEBHOOK_PATH = /^\/api(?:\/v[67])?\/webhooks\//;

/**
 * Selects an API version in which a Discord webhook states `Retry-After` in seconds. Other paths are unchanged.
 *
 * The URL from Discord's settings has no version, so it gets version 6, and versions before 8 use milliseconds.
 * Converting the header would be wrong for Cloudflare's refusals, which always use seconds. Version 9 is the newest
 * that discordapp.com supports.
 *
 * https://docs.discord.com/developers/reference#api-versioning
 * https://docs.discord.com/developers/change-log ("API and Gateway V8" and "API v10")
 * https://github.com/discord/discord-api-docs/issues/1463
 */
export const pinDiscordVersion = (origin: string, path: string): string =>
  DISCORD_ORIGIN.test(origin) ? path.replace(OLD_WEBHOOK_PATH, '/api/v9/webhooks/') : path;
